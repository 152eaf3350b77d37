{{- if (.Values.controllers).replicas }}
{{- $name := print (include "naru.name" .) "-controller" }}
{{- $controllers := .Values.controllers }}
{{- $config := include "naru.controllerConfig" . }}
{{- $selector := include "naru.selector" (list . "controller") | fromYaml | toJson }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "naru.metadata" (list . "controller" $name) | nindent 2 }}
data:
  server.properties: | {{- $config | nindent 4 }}
---
# For bootstrapping. Like that of the brokers, it selects only ready pods.
apiVersion: v1
kind: Service
metadata: {{- include "naru.metadata" (list . "controller" $name) | nindent 2 }}
spec:
  selector: {{ $selector }}
  ports:
    - { name: internal, port: 9292 }
---
# Gives each controller a DNS name, before it is ready: it needs the quorum to become ready.
apiVersion: v1
kind: Service
metadata: {{- include "naru.metadata" (list . "controller" (print $name "s")) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $selector }}
  ports:
    - { name: http, port: 9392 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "naru.metadata" (list . "controller" $name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $selector }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "naru.metadata" (list . "controller" $name) | nindent 2 }}
spec:
  serviceName: {{ $name }}s
  replicas: {{ (.Values.recovery).stopBrokers | empty | ternary $controllers.replicas 0 }}
  # As for brokers, the ordinal of a pod is its node id.
  ordinals: { start: {{ include "naru.firstControllerId" . }} }
  # No controller is ready until the other voters run.
  podManagementPolicy: Parallel
  {{- include "naru.updateStrategy" $controllers.updateStrategy | nindent 2 }}
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ $selector }}
      annotations: {{ merge (dict "checksum/config" (sha256sum $config)) $controllers.podAnnotations | toJson }}
    spec:
      {{- include "naru.pod" (list . $controllers) | nindent 6 }}
      {{- include "naru.gracePeriod" (list . 30) | nindent 6 }}
      {{- include "naru.antiAffinity" (list $selector $controllers) | nindent 6 }}
      {{- if .Values.zones.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.zones.nodeLabel }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{ $selector }}
      {{- end }}
      containers:
        - name: controller
          {{- include "naru.image" . | nindent 10 }}
          args: [start, -c, /etc/naru/config/server.properties]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: KAFKA_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            {{- include "naru.controllerEnv" . | nindent 12 }}
          ports:
            - { name: internal, containerPort: 9292 }
            - { name: http, containerPort: 9392 }
          {{- include "naru.probes" (list (ne .Values.tls.secretName "") "caught-up") | nindent 10 }}
          {{- include "naru.stopHook" . | nindent 10 }}
          resources: {{ toJson $controllers.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/naru/config, readOnly: true }
            {{- if .Values.tls.secretName }}
            - { name: tls, mountPath: /etc/naru/tls, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: {{ $name }} } }
        {{- with .Values.tls.secretName }}
        - { name: tls, secret: { secretName: {{ . }} } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $controllers.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ $controllers.storage.size }} }
{{- end }}
