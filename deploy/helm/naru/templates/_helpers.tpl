{{/* Leaves room for a component suffix and a revision hash within the 63 characters of a label. */}}
{{- define "naru.name" -}}
{{- $name := contains "naru" .Release.Name | ternary .Release.Name (print .Release.Name "-naru") }}
{{- if gt (len $name) 40 }}
{{- fail (printf "The release name must yield at most 40 characters, got %s" $name) }}
{{- end }}
{{- if not (regexMatch "^[a-z][^.]*$" $name) }}
{{- fail (printf "The release name must start with a letter and have no dot, like a Service's, got %s" .Release.Name) }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "naru.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "naru.image" -}}
{{- $image := .Values.image -}}
image: {{ required "image.repository must be set" $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ $image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* Takes (list ROOT COMPONENT). */}}
{{- define "naru.selector" -}}
app.kubernetes.io/name: naru
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Takes (list ROOT COMPONENT NAME). */}}
{{- define "naru.metadata" -}}
{{- $root := first . -}}
name: {{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "naru.selector" (initial .) | nindent 2 }}
  app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
{{- end }}

{{/* The pod settings of all workloads. Takes (list ROOT VALUES). */}}
{{- define "naru.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
imagePullSecrets:
  {{- range (first .).Values.image.pullSecrets }}
  - name: {{ . }}
  {{- end }}
nodeSelector: {{ toJson (last .).nodeSelector }}
tolerations: {{ toJson (last .).tolerations }}
{{- end }}

{{/* Keeps the pods of one workload on different nodes. Takes (list SELECTOR_JSON VALUES). */}}
{{- define "naru.antiAffinity" -}}
affinity:
  podAntiAffinity:
    {{- $term := printf "{ topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: %s } }" (first .) }}
    {{- if (last .).requireDistinctNodes }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - {{ $term }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - { weight: 100, podAffinityTerm: {{ $term }} }
    {{- end }}
{{- end }}

{{/*
The probes have their own grace period, because that of a broker's pod includes the wait for a safe
stop. Takes (list WHETHER_PORT_HTTP_USES_TLS READINESS_PROBE).
*/}}
{{- define "naru.probes" -}}
{{- $scheme := ternary "HTTPS" "HTTP" (first .) -}}
startupProbe:
  httpGet: { path: /healthz/live, port: http, scheme: {{ $scheme }} }
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 150
  terminationGracePeriodSeconds: 30
livenessProbe:
  httpGet: { path: /healthz/live, port: http, scheme: {{ $scheme }} }
  timeoutSeconds: 5
  failureThreshold: 6
  terminationGracePeriodSeconds: 30
readinessProbe:
  httpGet: { path: /healthz/{{ last . }}, port: http, scheme: {{ $scheme }} }
  periodSeconds: 5
  timeoutSeconds: 5
{{- end }}

{{/* Enforces the smallest limit of docs/reference/BROKER-RESOURCES.md#memory. Takes the values of `broker`. */}}
{{- define "naru.checkMemoryLimit" -}}
{{- $limit := ((.resources).limits).memory | default 0 | toString }}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 }}
{{- $unit := regexFind "[A-Za-z]*$" $limit }}
{{- $mebibytes := divf (mulf (trimSuffix $unit $limit) (get $units $unit | default 0)) 1048576 }}
{{- $shards := int (.shards | default 1) }}
{{- $minimum := add (mul 350 $shards) (gt $shards 1 | ternary 64 0) }}
{{- if and $mebibytes (lt $mebibytes (float64 $minimum)) }}
{{- fail (printf "broker.resources.limits.memory must be >= %dMi with broker.shards=%d, got %s" $minimum $shards $limit) }}
{{- end }}
{{- end }}

{{/* Helm reads numbers as floats, which rounds 2^63 - 1, Kafka's "never", out of range. */}}
{{- define "naru.restoreMaxLong" -}}
{{ regexReplaceAll "\\b9223372036854776000\\b" . "9223372036854775807" }}
{{- end }}

{{/* Formats a map as a properties file. toJson keeps large numbers out of exponent notation. */}}
{{- define "naru.properties" -}}
{{- range $key, $value := . }}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value | include "naru.restoreMaxLong") | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}

{{- define "naru.clientProtocol" -}}
{{- if .Values.auth.usersSecret }}SASL_SSL{{ else if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}
