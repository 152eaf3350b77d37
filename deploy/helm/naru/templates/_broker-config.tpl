{{/* The settings that all brokers share. Those of one pod are in its environment. */}}
{{- define "naru.brokerConfig" -}}
{{- $name := include "naru.name" . }}
{{- $broker := .Values.broker }}
{{- $tls := .Values.tls }}
{{- if gt (int $broker.voters) (int $broker.replicas) }}
{{- fail (printf "broker.voters must be <= broker.replicas (%v), got %v" $broker.replicas $broker.voters) }}
{{- end }}
{{- if and .Values.auth.usersSecret (not $tls.secretName) }}
{{- fail "auth.usersSecret requires tls.secretName" }}
{{- end }}
{{- $voters := list }}
{{- range until (int $broker.voters) }}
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
{{- if $tls.secretName }}
{{- $config = merge $config (dict
  "ssl.keystore.location" (print "/etc/naru/tls/" $tls.keystoreKey)
  "ssl.truststore.location" (print "/etc/naru/tls/" $tls.caKey)
  "listener.name.broker.ssl.client.auth" "required") }}
{{- end }}
{{- if .Values.auth.usersSecret }}
{{- $config = merge $config (dict
  "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
  "super.users" (join ";" .Values.auth.superUsers)) }}
{{- end }}
{{- $perPod := list "node.id" "broker.id" "broker.rack" "advertised.listeners" "naru.internal.advertised.listeners" "naru.grpc.advertised.listeners" }}
{{- range concat (keys $config) $perPod }}
{{- if hasKey $broker.config . }}
{{- fail (printf "broker.config must not set %s, which the chart manages" .) }}
{{- end }}
{{- end }}
{{- if .Values.auth.usersSecret }}
{{- $_ := set $config "sasl.enabled.mechanisms" "SCRAM-SHA-512" }}
{{- end }}
{{- include "naru.properties" (mergeOverwrite $config $broker.config) | trim }}
{{- end }}

{{/* The variables that give a pod its addresses and users. They refer to POD_NAME. */}}
{{- define "naru.brokerEnv" -}}
{{- $host := printf "$(POD_NAME).%s-brokers.%s" (include "naru.name" .) (include "naru.domain" .) -}}
- name: KAFKA_ADVERTISED_LISTENERS
  value: CLIENT://{{ $host }}:9092,BROKER://{{ $host }}:9093
- name: NARU_INTERNAL_ADVERTISED_LISTENERS
  value: {{ $host }}:9292
- name: NARU_GRPC_ADVERTISED_LISTENERS
  value: {{ $host }}:9192
{{- with .Values.auth.usersSecret }}
- name: NARU_BOOTSTRAP_USERS
  valueFrom: { secretKeyRef: { name: {{ . }}, key: users } }
{{- end }}
{{- with .Values.broker.env }}
{{ toYaml . }}
{{- end }}
{{- end }}
