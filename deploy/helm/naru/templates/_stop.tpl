{{/* The value is absent after an upgrade with --reuse-values. */}}
{{- define "naru.maxStopDelay" -}}
{{ dig "maxStopDelaySeconds" 86400 .Values.broker | int }}
{{- end }}

{{/* The preStop hook counts toward the grace period. Takes (list ROOT SECONDS_AFTER_SIGTERM). */}}
{{- define "naru.gracePeriod" -}}
terminationGracePeriodSeconds: {{ add (include "naru.maxStopDelay" (first .)) (last .) }}
{{- end }}

{{/* Open only while the hook runs, so that the other pods can see that this one is deleted. */}}
{{- define "naru.stopHookPort" -}}
9692
{{- end }}

{{- define "naru.stopHook" -}}
{{- if include "naru.maxStopDelay" . | int -}}
lifecycle:
  preStop:
    exec:
      command:
        - node
        - /opt/naru/deploy/await-safe-stop.js
        - {{ .Values.tls.secretName | empty | ternary "http" "https" }}://127.0.0.1:9392/healthz/may-stop
        - {{ include "naru.name" . }}-stop-guard.{{ include "naru.domain" . }}.
        - {{ include "naru.maxStopDelay" . | quote }}
        - /proc/1/fd/1
        - 0.0.0.0:{{ include "naru.stopHookPort" . }}
        - {{ include "naru.name" . }}-brokers.{{ include "naru.domain" . }}.
        - {{ include "naru.name" . }}-controllers.{{ include "naru.domain" . }}.
{{- end }}
{{- end }}

{{/*
With a partition, a deleted pod returns with the new template even if the rollout has not reached
it, which lets a broken pod be repaired first. Takes the type.
*/}}
{{- define "naru.updateStrategy" -}}
updateStrategy:
  type: {{ . }}
  rollingUpdate: {{ eq . "RollingUpdate" | ternary "{ partition: 0 }" "null" }}
{{- end }}
