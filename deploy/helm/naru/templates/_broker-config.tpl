{{/* The settings that all brokers share. Those of one pod are in its environment. */}}
{{- define "naru.brokerConfig" -}}
{{- $name := include "naru.name" . }}
{{- $broker := .Values.broker }}
{{- $tls := .Values.tls }}
{{- $controllers := int (.Values.controllers).replicas }}
{{- $isBrokerOnly := eq (.Values.quorum | default "brokers") "controllers" }}
{{- if and $isBrokerOnly (not $controllers) }}
{{- fail "quorum=controllers requires controllers.replicas" }}
{{- end }}
{{- if and (not $isBrokerOnly) (gt (int $broker.voters) (int $broker.replicas)) }}
{{- fail (printf "broker.voters must be <= broker.replicas (%v), got %v" $broker.replicas $broker.voters) }}
{{- end }}
{{- include "naru.checkMemoryLimit" $broker }}
{{- if and .Values.auth.usersSecret (not $tls.secretName) }}
{{- fail "auth.usersSecret requires tls.secretName" }}
{{- end }}
{{- $voters := list }}
{{- range until (ternary 0 (int $broker.voters) $isBrokerOnly) }}
{{- $voters = append $voters (printf "%d@%s-%d.%s-brokers.%s:9292" . $name . $name (include "naru.domain" $)) }}
{{- end }}
{{- $internal := $tls.secretName | empty | ternary "PLAINTEXT" "SSL" }}
{{- $config := dict
  "log.dirs" "/data/naru"
  "listeners" "CLIENT://0.0.0.0:9092,BROKER://0.0.0.0:9093"
  "inter.broker.listener.name" "BROKER"
  "listener.security.protocol.map" (printf "CLIENT:%s,BROKER:%s,CONTROLLER:%s" (include "naru.clientProtocol" .) $internal $internal)
  "controller.quorum.voters" (join "," $voters)
  "controller.quorum.bootstrap.servers" (printf "%s.%s:9292" $name (include "naru.domain" .))
  "naru.internal.listeners" "0.0.0.0:9292"
  "naru.grpc.listeners" "0.0.0.0:9192"
  "naru.http.listeners" "0.0.0.0:9392" }}
{{- if (.Values.external).type }}
{{- $entries := dict
  "listeners" "EXTERNAL://0.0.0.0:9492"
  "naru.grpc.listeners" "EXTERNAL://0.0.0.0:9592"
  "listener.security.protocol.map" (print "EXTERNAL:" (include "naru.clientProtocol" .)) }}
{{- range $key, $entry := $entries }}
{{- $_ := set $config $key (print (get $config $key) "," $entry) }}
{{- end }}
{{- end }}
{{- if gt (int $broker.shards) 1 }}
{{- $config = merge $config (dict "naru.shards" (int $broker.shards) "naru.shard.port.stride" 2) }}
{{- end }}
{{- if $tls.secretName }}
{{- $_ := set $config "listener.name.broker.ssl.client.auth" "required" }}
{{- $_ := set $config "naru.client.listener.name" "CLIENT" }}
{{- end }}
{{- if $isBrokerOnly }}
{{- $key := "controller.quorum.bootstrap.servers" }}
{{- $_ := set $config $key (printf "%s,%s" (include "naru.controllerService" .) (get $config $key)) }}
{{- $_ := set $config "process.roles" "broker" }}
{{- end }}
{{- $config = merge $config (include "naru.securityConfig" . | fromJson) }}
{{- $perPod := list "node.id" "broker.id" "broker.rack" "advertised.listeners" "naru.internal.advertised.listeners" "naru.grpc.advertised.listeners" }}
{{- range concat (keys $config) $perPod (list "naru.shards" "naru.shard.id" "naru.shard.port.stride" "naru.host.id") }}
{{- if hasKey $broker.config . }}
{{- fail (printf "broker.config must not set %s, which the chart manages" .) }}
{{- end }}
{{- end }}
{{- if .Values.auth.usersSecret }}
{{- $_ := set $config "sasl.enabled.mechanisms" "SCRAM-SHA-512" }}
{{- end }}
{{- /* The default factors would wait for as many brokers as there are controllers. */}}
{{- if lt (int $broker.replicas) (min 3 $controllers | int) }}
{{- range list "default" "offsets.topic" "transaction.state.log" }}
{{- $_ := set $config (print . ".replication.factor") (int $broker.replicas) }}
{{- end }}
{{- end }}
{{- include "naru.properties" (mergeOverwrite $config $broker.config) | trim }}
{{- end }}

{{/* The security settings that brokers and controllers share, as JSON. */}}
{{- define "naru.securityConfig" -}}
{{- $config := dict }}
{{- if .Values.tls.secretName }}
{{- $_ := set $config "ssl.keystore.location" (print "/etc/naru/tls/" .Values.tls.keystoreKey) }}
{{- $_ := set $config "ssl.truststore.location" (print "/etc/naru/tls/" .Values.tls.caKey) }}
{{- end }}
{{- if .Values.auth.usersSecret }}
{{- $_ := set $config "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }}
{{- $_ := set $config "super.users" (join ";" .Values.auth.superUsers) }}
{{- end }}
{{- toJson $config }}
{{- end }}

{{- define "naru.brokerHost" -}}
$(POD_NAME).{{ include "naru.name" . }}-brokers.{{ include "naru.domain" . }}
{{- end }}

{{/* The addresses for clients inside the cluster. They refer to POD_NAME. */}}
{{- define "naru.advertisedEnv" -}}
{{- $host := include "naru.brokerHost" . -}}
- name: KAFKA_ADVERTISED_LISTENERS
  value: CLIENT://{{ $host }}:9092,BROKER://{{ $host }}:9093
- name: NARU_GRPC_ADVERTISED_LISTENERS
  value: {{ $host }}:9192
{{- end }}

{{/* The variables that give a pod its addresses and users. They refer to POD_NAME. */}}
{{- define "naru.brokerEnv" -}}
- name: NARU_INTERNAL_ADVERTISED_LISTENERS
  value: {{ include "naru.brokerHost" . }}:9292
{{- /* Variables would override the addresses that the init container writes. */}}
{{- if not (.Values.external).type }}
{{ include "naru.advertisedEnv" . }}
{{- end }}
{{- with .Values.auth.usersSecret }}
- name: NARU_BOOTSTRAP_USERS
  valueFrom: { secretKeyRef: { name: {{ . }}, key: users } }
{{- end }}
{{- with .Values.broker.env }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/*
The container ports of the named listeners on every shard, as a JSON array. Shard 0 has the plain
names. The stride is 2, because two listeners are adjacent. Takes (list ROOT NAME...).
*/}}
{{- define "naru.shardPorts" -}}
{{- $bases := dict "kafka" 9092 "forwarding" 9093 "grpc" 9192 "internal" 9292 "ext-kafka" 9492 "ext-grpc" 9592 }}
{{- $ports := list }}
{{- range $shard := until (int (first .).Values.broker.shards | max 1 | int) }}
{{- range $listener := rest $ }}
{{- $name := eq $shard 0 | ternary $listener (printf "%s-%d" $listener $shard) }}
{{- $ports = append $ports (dict "name" $name "containerPort" (add (get $bases $listener) (mul 2 $shard))) }}
{{- end }}
{{- end }}
{{- toJson $ports }}
{{- end }}

{{/* The same ports, for a NetworkPolicy. */}}
{{- define "naru.policyPorts" -}}
{{- $ports := list }}
{{- range include "naru.shardPorts" . | fromJsonArray }}
{{- $ports = append $ports (dict "port" .name) }}
{{- end }}
{{- toJson $ports }}
{{- end }}
