{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "ticketing.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (dict) .Values.serviceMonitor.labels (include "ticketing.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "ticketing.selector" . | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        # If a parent uses the chart twice, the labels also select the other servers.
        - action: keep
          sourceLabels: [__meta_kubernetes_service_name, __meta_kubernetes_pod_name]
          regex: "{{ include "ticketing.name" . }};{{ include "ticketing.name" . }}-[0-9]+"
        # The alerts find the servers by the word "ticketing" in the job, which fullnameOverride may lack.
        - { action: replace, targetLabel: job, replacement: "ticketing/{{ include "ticketing.name" . }}" }
        # The default is the IP address, so each new pod would begin new series.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
