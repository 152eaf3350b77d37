{{- $monitoring := .Values.monitoring }}
{{- if ($monitoring).enabled }}
{{- $name := include "naru.name" . }}
{{- $tls := .Values.tls }}
{{- if and .Values.auth.usersSecret (not $monitoring.credentialsSecret) }}
{{- fail "auth.usersSecret requires monitoring.credentialsSecret" }}
{{- end }}
{{- /* The rules aggregate by job, so brokers and controllers share one, and no two releases do. */}}
{{- $job := printf "%s/%s" .Release.Namespace $name }}
{{- $nodes := dict "job" $job "components" (list "broker" "controller") "tls" $tls.secretName "login" $monitoring.credentialsSecret }}
{{- $monitors := dict $name $nodes }}
{{- range $component, $values := .Values.services }}
{{- $service := mergeOverwrite (deepCopy $.Values.serviceDefaults) $values }}
{{- if $service.enabled }}
{{- $_ := set $monitors (print $name "-" $component) (dict "job" (print $job "/services") "components" (list $component) "tls" $service.tlsSecret) }}
{{- end }}
{{- end }}

{{- range $workload, $monitor := $monitors }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{- $metadata := include "naru.metadata" (list $ (first $monitor.components) $workload) | fromYaml }}
metadata: {{ merge (dict "labels" (deepCopy ($monitoring.labels | default dict))) $metadata | toJson }}
spec:
  selector:
    matchLabels: {{ omit (include "naru.selector" (list $ "") | fromYaml) "app.kubernetes.io/component" | toJson }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: {{ toJson $monitor.components }} }
  podMetricsEndpoints:
    - port: http
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ quote $monitor.job }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
      {{- if $monitor.tls }}
      scheme: https
      tlsConfig:
        # Prometheus connects to the address of the pod, which no certificate names.
        serverName: {{ $workload }}.{{ include "naru.domain" $ }}
        ca: { secret: { name: {{ $tls.secretName }}, key: {{ $tls.caKey }} } }
      {{- end }}
      {{- with $monitor.login }}
      basicAuth:
        username: { name: {{ . }}, key: username }
        password: { name: {{ . }}, key: password }
      {{- end }}
{{- end }}

{{- $selector := printf "job=~\"%s(/services)?\"" $job }}
{{- $groups := list }}
{{- $unknown := $monitoring.disabledAlerts | default list }}
{{- range (.Files.Get "alerts.yml" | fromYaml).groups }}
{{- $rules := list }}
{{- range .rules }}
{{- if has .alert $unknown }}
{{- $unknown = without $unknown .alert }}
{{- else }}
{{- $expr := replace "job=~\".*naru.*\"" $selector .expr }}
{{- $expr = regexReplaceAll "\\b((?:naru|kafka|process)_\\w+)(?:\\{([^}]*)\\})?" $expr (print "${1}{" $selector ",${2}}") | replace ",}" "}" }}
{{- /* Alertmanager routes by namespace, which the aggregations drop. */}}
{{- $rules = append $rules (mergeOverwrite . (dict "expr" $expr "labels" (dict "namespace" $.Release.Namespace))) }}
{{- end }}
{{- end }}
{{- $groups = append $groups (dict "name" .name "rules" $rules) }}
{{- end }}
{{- with $unknown }}
{{- fail (printf "monitoring.disabledAlerts must name alerts of alerts.yml, got %s" (join ", " .)) }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{- $metadata := include "naru.metadata" (list . "broker" $name) | fromYaml }}
metadata: {{ merge (dict "labels" (deepCopy ($monitoring.labels | default dict))) $metadata | toJson }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
