{{/* The account of a workload, or nothing for the default one. Takes (list SETTINGS OWN_NAME). */}}
{{- define "naru.account" -}}
{{- $settings := first . | default dict }}
{{- $settings.name | default (empty $settings.create | ternary "" (last .)) }}
{{- end }}

{{/* Takes (list ROOT COMPONENT SETTINGS OWN_NAME). */}}
{{- define "naru.accountManifest" -}}
{{- $settings := index . 2 | default dict }}
{{- if $settings.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "naru.metadata" (list (first .) (index . 1) (include "naru.account" (list $settings (last .)))) | nindent 2 }}
  annotations: {{ $settings.annotations | default dict | toJson }}
{{- else if $settings.annotations }}
{{- fail (printf "serviceAccount.annotations of %s requires serviceAccount.create" (index . 1)) }}
{{- end }}
{{- end }}

{{/* As JSON. Roles are never bound to the default account, which other workloads share. */}}
{{- define "naru.brokerAccountSettings" -}}
{{- $settings := deepCopy (.Values.broker.serviceAccount | default dict) }}
{{- if and (or .Values.zones.enabled (.Values.external).type) (not $settings.name) }}
{{- $_ := set $settings "create" true }}
{{- end }}
{{- toJson $settings }}
{{- end }}

{{- define "naru.brokerAccount" -}}
{{ include "naru.account" (list (include "naru.brokerAccountSettings" . | fromJson) (include "naru.name" .)) }}
{{- end }}
