{{- $cluster := include "naru.name" . }}
{{- $domain := include "naru.domain" . }}
{{- $tls := .Values.tls }}
{{- $services := dict }}
{{- range $component, $values := .Values.services }}
{{- $service := mergeOverwrite (deepCopy $.Values.serviceDefaults) $values }}
{{- $_ := set $service "scheme" ($service.tlsSecret | empty | ternary "http" "https") }}
{{- if $service.enabled }}{{ $_ := set $services $component $service }}{{ end }}
{{- end }}

{{- /* Of two manifests for one account, only one could set its annotations, such as an IAM role. */}}
{{- $creators := dict }}
{{- if (include "naru.brokerAccountSettings" . | fromJson).create }}
{{- $_ := set $creators (include "naru.brokerAccount" .) "broker" }}
{{- end }}

{{- range $component, $service := $services }}
{{- $name := print $cluster "-" $component }}
{{- $selector := include "naru.selector" (list $ $component) | fromYaml | toJson }}
{{- if and $.Values.auth.usersSecret (not $service.credentialsSecret) }}
{{- fail (printf "auth.usersSecret requires services.%s.credentialsSecret" $component) }}
{{- end }}
{{- if and $.Values.auth.usersSecret (not $service.tlsSecret) }}
{{- fail (printf "auth.usersSecret requires services.%s.tlsSecret, because callers send their passwords" $component) }}
{{- end }}
{{- if and $service.tlsSecret (not $tls.secretName) }}
{{- fail (printf "services.%s.tlsSecret requires tls.secretName" $component) }}
{{- end }}
{{- $config := dict
  "bootstrap.servers" (printf "%s.%s:9092" $cluster $domain)
  "listeners" (printf "%s://0.0.0.0:%v" $service.scheme $service.port) }}
{{- if $tls.secretName }}
{{- $_ := set $config "security.protocol" (include "naru.clientProtocol" $) }}
{{- $_ := set $config "ssl.truststore.location" "/etc/naru/ca/ca.crt" }}
{{- $_ := set $config "listeners.https.ssl.truststore.location" "/etc/naru/ca/ca.crt" }}
{{- end }}
{{- if $service.tlsSecret }}
{{- $_ := set $config "listeners.https.ssl.keystore.location" (print "/etc/naru/tls/" $tls.keystoreKey) }}
{{- end }}
{{- range $target, $key := $service.links }}
{{- with get $services $target }}
{{- $_ := set $config $key (printf "%s://%s-%s.%s:%v" .scheme $cluster $target $domain .port) }}
{{- end }}
{{- end }}
{{- $config = mergeOverwrite $config $service.config }}
{{- $hosts := list $name (print $name "." $.Release.Namespace ".svc") (print $name "." $.Release.Namespace) (print $name "." $domain) (get $config "allowed.hosts") }}
{{- $_ := set $config "allowed.hosts" (compact $hosts | join ",") }}
{{- $properties := include "naru.properties" $config | trim }}
{{- if ($service.serviceAccount).create }}
{{- $account := include "naru.account" (list $service.serviceAccount $name) }}
{{- with get $creators $account }}
{{- fail (printf "Only one workload may create the service account %s, got %s and %s" $account . $component) }}
{{- end }}
{{- $_ := set $creators $account $component }}
{{- end }}
{{- include "naru.accountManifest" (list $ $component $service.serviceAccount $name) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "naru.metadata" (list $ $component $name) | nindent 2 }}
data:
  service.properties: | {{- $properties | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "naru.metadata" (list $ $component $name) | nindent 2 }}
spec:
  selector: {{ $selector }}
  ports:
    - { name: http, port: {{ $service.port }} }
---
# Instances forward requests to each other, so each needs a name that a certificate can cover.
apiVersion: v1
kind: Service
metadata: {{- include "naru.metadata" (list $ $component (print $name "-pods")) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $selector }}
  ports:
    - { name: http, port: {{ $service.port }} }
{{- if gt (int $service.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "naru.metadata" (list $ $component $name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $selector }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "naru.metadata" (list $ $component $name) | nindent 2 }}
spec:
  serviceName: {{ $name }}-pods
  replicas: {{ $service.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ $selector }}
      annotations: {{ merge (dict "checksum/config" (sha256sum $properties)) $service.podAnnotations | toJson }}
    spec:
      {{- include "naru.pod" (list $ $service) | nindent 6 }}
      {{- with include "naru.account" (list $service.serviceAccount $name) }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        - name: {{ $component }}
          {{- include "naru.image" $ | nindent 10 }}
          args:
            - {{ $component }}
            - start
            - --config=/etc/naru/config/service.properties
            - --set=host.name=$(POD_NAME).{{ $name }}-pods.{{ $domain }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            {{- if $service.credentialsSecret }}
            - { name: NARU_COMMAND_CONFIG, value: /etc/naru/credentials/client.properties }
            {{- end }}
            {{- with $service.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: http, containerPort: {{ $service.port }} }
          {{- include "naru.probes" (list (eq $service.scheme "https") "ready") | nindent 10 }}
          resources: {{ toJson $service.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/naru/config, readOnly: true }
            {{- if $tls.secretName }}
            - { name: ca, mountPath: /etc/naru/ca, readOnly: true }
            {{- end }}
            {{- if $service.tlsSecret }}
            - { name: tls, mountPath: /etc/naru/tls, readOnly: true }
            {{- end }}
            {{- if $service.credentialsSecret }}
            - { name: credentials, mountPath: /etc/naru/credentials, readOnly: true }
            {{- end }}
      volumes:
        - { name: data, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: {{ $name }} } }
        {{- with $tls.secretName }}
        # Only the authority: whoever has the brokers' key can act as a broker.
        - name: ca
          secret:
            secretName: {{ . }}
            items: [{ key: {{ $tls.caKey }}, path: ca.crt }]
        {{- end }}
        {{- with $service.tlsSecret }}
        - { name: tls, secret: { secretName: {{ . }} } }
        {{- end }}
        {{- with $service.credentialsSecret }}
        - { name: credentials, secret: { secretName: {{ . }} } }
        {{- end }}
{{- end }}
