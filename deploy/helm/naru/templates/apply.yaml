{{- $apply := .Values.apply | default dict }}
{{- if and $apply.file (not (.Values.recovery).stopBrokers) }}
{{- $cluster := include "naru.name" . }}
{{- $name := print $cluster "-apply" }}
{{- $domain := include "naru.domain" . }}
{{- $tls := .Values.tls }}
{{- if and .Values.auth.usersSecret (not $apply.credentialsSecret) }}
{{- fail "auth.usersSecret requires apply.credentialsSecret" }}
{{- end }}
{{- /* Argo CD renders every sync as revision 1, so the permission would never expire. */}}
{{- if and .Release.IsInstall (eq (int $apply.allowDataLossInRevision) 1) }}
{{- fail "apply.allowDataLossInRevision must be >= 2, got 1, which every `helm template` and reinstallation has. Run `naru apply --allow-data-loss` instead" }}
{{- end }}
{{- $file := kindIs "string" $apply.file | ternary $apply.file (toYaml $apply.file | include "naru.restoreMaxLong") }}
{{- $urls := dict }}
{{- range $component := list "registry" "connect" }}
{{- $service := mergeOverwrite (deepCopy $.Values.serviceDefaults) (get $.Values.services $component | default dict) }}
{{- if $service.enabled }}
{{- $scheme := $service.tlsSecret | empty | ternary "http" "https" }}
{{- $_ := set $urls $component (printf "%s://%s-%s.%s:%v" $scheme $cluster $component $domain $service.port) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "naru.metadata" (list . "apply" $name) | nindent 2 }}
data:
  resources.yaml: {{ toJson $file }}
  client.properties: security.protocol={{ include "naru.clientProtocol" . }}
  {{- range $fileName, $text := $apply.schemaFiles }}
  {{ toJson $fileName }}: {{ toJson $text }}
  {{- end }}
---
# The Job remains, with the plan in its log, until the next upgrade.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "naru.metadata" (list . "apply" $name) | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  # A broker that is still joining, or restarting, can fail an attempt. The next one continues.
  backoffLimit: 3
  podFailurePolicy:
    rules:
      # An invalid file, and a plan that would lose records.
      - action: FailJob
        onExitCodes: { containerName: apply, operator: In, values: [2, 5] }
  template:
    metadata:
      # The network policies admit the pods of the release.
      labels: {{ include "naru.selector" (list . "apply") | fromYaml | toJson }}
      annotations: {{ toJson ($apply.podAnnotations | default dict) }}
    spec:
      {{- include "naru.pod" (list . .Values.serviceDefaults) | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: apply
          {{- include "naru.image" . | nindent 10 }}
          args:
            - apply
            - --file=/etc/naru/config/resources.yaml
            - --bootstrap={{ $cluster }}.{{ $domain }}:9092
            - --command-config=/etc/naru/{{ empty $apply.credentialsSecret | ternary "config" "credentials" }}/client.properties
            {{- range $component, $url := $urls }}
            - --{{ $component }}={{ $url }}
            {{- end }}
            {{- if $apply.secretName }}
            - --secrets=/etc/naru/secrets
            {{- end }}
            {{- if $apply.prune }}
            - --prune
            {{- end }}
            {{- if eq (int $apply.allowDataLossInRevision) .Release.Revision }}
            - --allow-data-loss
            {{- end }}
            # Without `helm --wait`, the hook starts before the cluster.
            - --wait=10m
            - --yes
          env:
            {{- if $tls.secretName }}
            - { name: NODE_EXTRA_CA_CERTS, value: /etc/naru/ca/ca.crt }
            {{- end }}
            {{- with $apply.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 1Gi }
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/naru/config, readOnly: true }
            {{- if $tls.secretName }}
            - { name: ca, mountPath: /etc/naru/ca, readOnly: true }
            {{- end }}
            {{- if $apply.credentialsSecret }}
            - { name: credentials, mountPath: /etc/naru/credentials, readOnly: true }
            {{- end }}
            {{- if $apply.secretName }}
            - { name: secrets, mountPath: /etc/naru/secrets, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: {{ $name }} } }
        {{- with $tls.secretName }}
        - name: ca
          secret:
            secretName: {{ . }}
            items: [{ key: {{ $tls.caKey }}, path: ca.crt }]
        {{- end }}
        {{- with $apply.credentialsSecret }}
        - { name: credentials, secret: { secretName: {{ . }} } }
        {{- end }}
        {{- with $apply.secretName }}
        - { name: secrets, secret: { secretName: {{ . }} } }
        {{- end }}
{{- end }}
