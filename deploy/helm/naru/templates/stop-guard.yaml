{{- if and (include "naru.maxStopDelay" . | int) (not (.Values.recovery).stopBrokers) }}
# Only its DNS name is used: a deleted pod waits for a safe stop while the name exists.
apiVersion: v1
kind: Service
metadata: {{- include "naru.metadata" (list . "broker" (print (include "naru.name" .) "-stop-guard")) | nindent 2 }}
spec:
  ports:
    - { name: unused, port: 9 }
{{- end }}
