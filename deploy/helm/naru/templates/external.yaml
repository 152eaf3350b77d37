{{- $external := .Values.external }}
{{- if ($external).type }}
{{- $name := include "naru.name" . }}
{{- $broker := .Values.broker }}
{{- $isNodePort := eq $external.type "NodePort" }}
{{- $first := int $external.firstNodePort }}
{{- if not (or .Values.auth.usersSecret $external.allowInsecure) }}
{{- fail "external.type requires tls.secretName and auth.usersSecret, or external.allowInsecure=true, with which whoever reaches the brokers can read and delete all data" }}
{{- end }}
{{- if and $isNodePort (gt (int $broker.shards) 1) (not $first) }}
{{- fail "external.type=NodePort with broker.shards > 1 requires external.firstNodePort" }}
{{- end }}
{{- range $key := $isNodePort | ternary (list "sourceRanges" "loadBalancerClass") (list "firstNodePort") }}
{{- if get $external $key }}
{{- fail (printf "external.%s does not apply to external.type=%s" $key $external.type) }}
{{- end }}
{{- end }}
{{- if and (not $isNodePort) $external.host (not (contains "{id}" $external.host)) }}
{{- fail (printf "external.host must contain {id} with external.type=LoadBalancer, got %s" $external.host) }}
{{- end }}

{{- /* Ordinal -1 is the bootstrap Service. */}}
{{- range $ordinal := untilStep -1 (int $broker.replicas) 1 }}
{{- $isBootstrap := lt $ordinal 0 }}
{{- $selector := include "naru.selector" (list $ "broker") | fromYaml }}
{{- $service := print $name "-external" }}
{{- if not $isBootstrap }}
{{- $service = printf "%s-%d" $service $ordinal }}
{{- $_ := set $selector "statefulset.kubernetes.io/pod-name" (printf "%s-%d" $name $ordinal) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "naru.metadata" (list $ "broker" $service) | nindent 2 }}
  annotations: {{ $external.annotations | default dict | toJson | replace "{id}" ($isBootstrap | ternary "bootstrap" (toString $ordinal)) }}
spec:
  type: {{ $external.type }}
  selector: {{ toJson $selector }}
  # A broker leads partitions before it is ready, and while it waits for a safe stop.
  publishNotReadyAddresses: {{ not $isBootstrap }}
  # Local keeps the address of the client, but works only on the node of the pod.
  externalTrafficPolicy: {{ and $isNodePort (or $isBootstrap (not (empty $external.host))) | ternary "Cluster" "Local" }}
  {{- with $external.loadBalancerClass }}
  loadBalancerClass: {{ . }}
  {{- end }}
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  ports:
    {{- range $shard := until ($isBootstrap | ternary 1 (int $broker.shards | max 1 | int)) }}
    {{- range $index, $listener := list "kafka" "grpc" }}
    {{- $port := eq $shard 0 | ternary $listener (printf "%s-%d" $listener $shard) }}
    - name: {{ $port }}
      port: {{ add 9092 (mul 100 $index) (mul 2 $shard) }}
      targetPort: ext-{{ $port }}
      {{- if $first }}
      # Each pod has room for 50 shards, so that no port moves when their number changes.
      nodePort: {{ add $first (mul 100 (add1 $ordinal)) (mul 2 $shard) $index }}
      {{- end }}
    {{- end }}
    {{- end }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "naru.metadata" (list . "broker" (print $name "-external")) | nindent 2 }}
rules:
  - apiGroups: ['']
    resources: [services]
    verbs: [get]
    resourceNames:
      {{- range until (int $broker.replicas) }}
      - {{ $name }}-external-{{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "naru.metadata" (list . "broker" (print $name "-external")) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-external }
subjects:
  - { kind: ServiceAccount, name: {{ include "naru.brokerAccount" . | quote }}, namespace: {{ quote .Release.Namespace }} }
{{- end }}
