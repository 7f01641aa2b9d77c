{{- if and .Values.disruptionBudget.enabled (include "ticketing.isCluster" .) -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ticketing.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "ticketing.labels" . | nindent 4 }}
spec:
  # Also of five nodes, so that they survive a crash during a drain.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "ticketing.selector" . | nindent 6 }}
    # A parent may use the chart twice, and Kubernetes refuses to evict a pod that two budgets select.
    matchExpressions:
      - key: statefulset.kubernetes.io/pod-name
        operator: In
        values:
          {{- range until (int .Values.replicas) }}
          - {{ include "ticketing.name" $ }}-{{ . }}
          {{- end }}
{{- end }}
