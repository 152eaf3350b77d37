{{- $name := include "naru.name" . }}
{{- $domain := include "naru.domain" . }}
{{- $tls := .Values.tls }}
{{- $credentials := (.Values.test).credentialsSecret }}
# For `helm test`. Only a failed pod remains, for its log, until the next run.
apiVersion: v1
kind: Pod
metadata:
  {{- include "naru.metadata" (list . "test" (print $name "-test")) | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "naru.pod" (list . .Values.serviceDefaults) | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "naru.image" . | nindent 6 }}
      command: [node, /opt/naru/deploy/helm-test.js]
      args:
        - {{ $name }}.{{ $domain }}:9092
        {{- range $component, $values := .Values.services }}
        {{- $service := mergeOverwrite (deepCopy $.Values.serviceDefaults) $values }}
        {{- if $service.enabled }}
        - {{ $service.tlsSecret | empty | ternary "http" "https" }}://{{ $name }}-{{ $component }}.{{ $domain }}:{{ $service.port }}
        {{- end }}
        {{- end }}
      env:
        - { name: SECURITY_PROTOCOL, value: {{ include "naru.clientProtocol" . }} }
        {{- if $tls.secretName }}
        - { name: NODE_EXTRA_CA_CERTS, value: /etc/naru/ca/ca.crt }
        {{- end }}
        {{- if $credentials }}
        - name: CLIENT_PROPERTIES
          valueFrom: { secretKeyRef: { name: {{ $credentials }}, key: client.properties } }
        {{- else if .Values.auth.usersSecret }}
        - name: USERS
          valueFrom: { secretKeyRef: { name: {{ .Values.auth.usersSecret }}, key: users } }
        - { name: SUPER_USERS, value: {{ join ";" .Values.auth.superUsers | quote }} }
        {{- end }}
      resources:
        requests: { cpu: 100m, memory: 256Mi }
        limits: { memory: 512Mi }
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
        {{- if $tls.secretName }}
        - { name: ca, mountPath: /etc/naru/ca, readOnly: true }
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: { medium: Memory } }
    {{- with $tls.secretName }}
    - name: ca
      secret:
        secretName: {{ . }}
        items: [{ key: {{ $tls.caKey }}, path: ca.crt }]
    {{- end }}
