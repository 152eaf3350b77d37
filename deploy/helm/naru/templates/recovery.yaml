{{- $name := include "naru.name" . }}
{{- range $id := (.Values.recovery).brokers }}
{{- $isController := ge (int $id) (include "naru.firstControllerId" $ | int) }}
{{- $workload := $isController | ternary (print $name "-controller") $name }}
---
# An idle pod with the volume and config of one node, for the offline quorum commands.
apiVersion: v1
kind: Pod
metadata: {{- include "naru.metadata" (list $ "recovery" (printf "%s-recovery-%v" $name $id)) | nindent 2 }}
spec:
  {{- include "naru.pod" (list $ ($isController | ternary $.Values.controllers $.Values.broker)) | nindent 2 }}
  {{- with and (not $isController) (include "naru.brokerAccount" $) }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  affinity:
    podAffinity:
      # The volume stays attached to the node of a broker that keeps failing.
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: { statefulset.kubernetes.io/pod-name: {{ $workload }}-{{ $id }} }
  containers:
    - name: recovery
      {{- include "naru.image" $ | nindent 6 }}
      command: [node, -e, "process.on('SIGTERM', () => process.exit()); setInterval(() => {}, 1e9)"]
      env:
        - { name: POD_NAME, value: {{ $workload }}-{{ $id }} }
        - { name: KAFKA_NODE_ID, value: {{ quote $id }} }
        {{- include ($isController | ternary "naru.controllerEnv" "naru.brokerEnv") $ | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /data }
        - { name: tmp, mountPath: /tmp }
        - { name: config, mountPath: /etc/naru/config, readOnly: true }
        {{- if $.Values.tls.secretName }}
        - { name: tls, mountPath: /etc/naru/tls, readOnly: true }
        {{- end }}
  volumes:
    - { name: data, persistentVolumeClaim: { claimName: data-{{ $workload }}-{{ $id }} } }
    - { name: tmp, emptyDir: {} }
    - { name: config, configMap: { name: {{ $workload }} } }
    {{- with $.Values.tls.secretName }}
    - { name: tls, secret: { secretName: {{ . }} } }
    {{- end }}
{{- end }}
