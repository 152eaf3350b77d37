{{- $policy := .Values.networkPolicy }}
{{- if ($policy).enabled }}
{{- $name := include "naru.name" . }}
{{- $release := dict "podSelector" (dict "matchLabels" (omit (include "naru.selector" (list . "") | fromYaml) "app.kubernetes.io/component")) }}
{{- /* An empty podSelector selects all pods of the policy's namespace. */}}
{{- $clients := concat (list $release) ($policy.clients | default (list (dict "podSelector" dict))) }}
{{- $scrapers := concat $clients ($policy.monitoring | default list) }}
{{- if and (.Values.monitoring).enabled (not (or $policy.monitoring $policy.clients)) }}
{{- fail "monitoring.enabled requires networkPolicy.monitoring to admit Prometheus, as in [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]" }}
{{- end }}
{{- $hasControllers := (.Values.controllers).replicas }}
{{- $nodes := list }}
{{- range concat (list "broker" "recovery") (empty $hasControllers | ternary list (list "controller")) }}
{{- $nodes = append $nodes (dict "podSelector" (dict "matchLabels" (include "naru.selector" (list $ .) | fromYaml))) }}
{{- end }}
{{- if $hasControllers }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "naru.metadata" (list . "controller" (print $name "-controller")) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ include "naru.selector" (list . "controller") | fromYaml | toJson }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: internal }, { port: {{ include "naru.stopHookPort" . }} }]
      from: {{ toJson $nodes }}
    - ports: [{ port: http }]
      from: {{ toJson $scrapers }}
---
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "naru.metadata" (list . "broker" $name) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ include "naru.selector" (list . "broker") | fromYaml | toJson }}
  policyTypes: [Ingress]
  ingress:
    # Without TLS, whoever reaches these ports can act as a broker.
    - ports: {{ include "naru.policyPorts" (list . "internal" "forwarding") }}
      from: {{ toJson $nodes }}
    - ports: [{ port: {{ include "naru.stopHookPort" . }} }]
      from: {{ toJson $nodes }}
    - ports: {{ include "naru.policyPorts" (list . "kafka" "grpc") }}
      from: {{ toJson $clients }}
    {{- if (.Values.external).type }}
    # A node or a load balancer may replace the source address. See external.sourceRanges.
    - ports: {{ include "naru.policyPorts" (list . "ext-kafka" "ext-grpc") }}
    {{- end }}
    - ports: [{ port: http }]
      from: {{ toJson $scrapers }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "naru.metadata" (list . "services" (print $name "-services")) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ toJson $release.podSelector.matchLabels }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: {{ keys .Values.services | sortAlpha | toJson }} }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: http }]
      from: {{ toJson $scrapers }}
{{- end }}
