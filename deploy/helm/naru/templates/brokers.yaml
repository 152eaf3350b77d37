{{- $name := include "naru.name" . }}
{{- $broker := .Values.broker }}
{{- $zones := .Values.zones }}
{{- $external := .Values.external | default dict }}
{{- /* Each init container adds to the properties of the previous volume. */}}
{{- $zonedConfig := $zones.enabled | ternary "rack" "config" }}
{{- $finalConfig := empty $external.type | ternary $zonedConfig "external" }}
{{- $config := include "naru.brokerConfig" . }}
{{- $selector := include "naru.selector" (list . "broker") | fromYaml | toJson }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "naru.metadata" (list . "broker" $name) | nindent 2 }}
data:
  server.properties: | {{- $config | nindent 4 }}
---
# For bootstrapping. It selects only ready pods, so an empty broker that reaches one knows that the
# cluster exists, wherever the votes have moved since the installation.
apiVersion: v1
kind: Service
metadata: {{- include "naru.metadata" (list . "broker" $name) | nindent 2 }}
spec:
  selector: {{ $selector }}
  ports:
    - { name: kafka, port: 9092 }
    - { name: grpc, port: 9192 }
    - { name: internal, port: 9292 }
---
# Gives each broker a DNS name, before it is ready: it needs the quorum to become ready.
apiVersion: v1
kind: Service
metadata: {{- include "naru.metadata" (list . "broker" (print $name "-brokers")) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $selector }}
  ports:
    - { name: kafka, port: 9092 }
    - { name: grpc, port: 9192 }
    - { name: http, port: 9392 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "naru.metadata" (list . "broker" $name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $selector }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "naru.metadata" (list . "broker" $name) | nindent 2 }}
spec:
  serviceName: {{ $name }}-brokers
  replicas: {{ (.Values.recovery).stopBrokers | empty | ternary $broker.replicas 0 }}
  # No broker is ready until the other voters run.
  podManagementPolicy: Parallel
  {{- include "naru.updateStrategy" $broker.updateStrategy | nindent 2 }}
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ $selector }}
      {{- /* The brokers must also restart when the ports of their Services change. */}}
      {{- $ports := empty $external.type | ternary "" (print $external.type (int $external.firstNodePort)) }}
      annotations: {{ merge (dict "checksum/config" (print $config $ports | sha256sum)) $broker.podAnnotations | toJson }}
    spec:
      {{- include "naru.pod" (list . $broker) | nindent 6 }}
      {{- include "naru.gracePeriod" (list . $broker.terminationGracePeriodSeconds) | nindent 6 }}
      {{- include "naru.antiAffinity" (list $selector $broker) | nindent 6 }}
      {{- with include "naru.brokerAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- if $zones.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ $zones.nodeLabel }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{ $selector }}
      {{- end }}
      {{- if ne $finalConfig "config" }}
      initContainers:
      {{- end }}
      {{- if $zones.enabled }}
        - name: rack
          {{- include "naru.image" . | nindent 10 }}
          command: [node, /opt/naru/deploy/node-rack.js]
          args:
            - $(NODE_NAME)
            - {{ $zones.nodeLabel }}
            - /etc/naru/api
            - /etc/naru/config/server.properties
            - /etc/naru/rack/server.properties
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
          resources: {{ toJson $broker.resources }}
          volumeMounts:
            - { name: api, mountPath: /etc/naru/api, readOnly: true }
            - { name: config, mountPath: /etc/naru/config, readOnly: true }
            - { name: rack, mountPath: /etc/naru/rack }
      {{- end }}
      {{- if $external.type }}
        - name: external
          {{- include "naru.image" . | nindent 10 }}
          command: [node, /opt/naru/deploy/external-address.js]
          args:
            - /etc/naru/api
            - /etc/naru/{{ $zonedConfig }}/server.properties
            - /etc/naru/external/server.properties
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: SERVICE_PATH
              value: namespaces/{{ .Release.Namespace }}/services/{{ $name }}-external-$(POD_INDEX)
            {{- with $external.host }}
            - name: EXTERNAL_HOST
              value: {{ replace "{id}" "$(POD_INDEX)" . | quote }}
            {{- end }}
            {{- include "naru.advertisedEnv" . | nindent 12 }}
          resources: {{ toJson $broker.resources }}
          volumeMounts:
            - { name: api, mountPath: /etc/naru/api, readOnly: true }
            - { name: {{ $zonedConfig }}, mountPath: /etc/naru/{{ $zonedConfig }}, readOnly: true }
            - { name: external, mountPath: /etc/naru/external }
      {{- end }}
      containers:
        - name: broker
          {{- include "naru.image" . | nindent 10 }}
          args: [start, -c, /etc/naru/config/server.properties]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: KAFKA_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            {{- include "naru.brokerEnv" . | nindent 12 }}
          ports:
            {{- range include "naru.shardPorts" (concat (list . "kafka" "forwarding" "grpc" "internal") (empty $external.type | ternary list (list "ext-kafka" "ext-grpc"))) | fromJsonArray }}
            - { name: {{ .name }}, containerPort: {{ .containerPort }} }
            {{- end }}
            - { name: http, containerPort: 9392 }
          # Readiness paces restarts: Parallel may ignore minReadySeconds (kubernetes#119234).
          {{- include "naru.probes" (list (ne .Values.tls.secretName "") "caught-up") | nindent 10 }}
          {{- include "naru.stopHook" . | nindent 10 }}
          resources: {{ toJson $broker.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: {{ $finalConfig }}, mountPath: /etc/naru/config, readOnly: true }
            {{- if .Values.tls.secretName }}
            - { name: tls, mountPath: /etc/naru/tls, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: {{ $name }} } }
        {{- with .Values.tls.secretName }}
        - { name: tls, secret: { secretName: {{ . }} } }
        {{- end }}
        {{- if $zones.enabled }}
        - { name: rack, emptyDir: {} }
        {{- end }}
        {{- if $external.type }}
        - { name: external, emptyDir: {} }
        {{- end }}
        {{- if ne $finalConfig "config" }}
        # Only the init containers mount the token.
        - name: api
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $broker.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ $broker.storage.size }} }
