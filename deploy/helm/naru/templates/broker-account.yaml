{{- $name := include "naru.name" . }}
{{- $external := .Values.external | default dict }}
{{- include "naru.accountManifest" (list . "broker" (include "naru.brokerAccountSettings" . | fromJson) $name) }}
{{- /* The init containers read the zone and the address of their node. */}}
{{- if or .Values.zones.enabled (and (eq ($external.type | default "") "NodePort") (not $external.host)) }}
{{- $role := printf "%s:%s:nodes" .Release.Namespace $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
rules:
  - { apiGroups: [''], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "naru.brokerAccount" . | quote }}, namespace: {{ quote .Release.Namespace }} }
{{- end }}
