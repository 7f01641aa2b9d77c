# For `envFrom` in the pods of clients.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ticketing.name" . }}-clients
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "ticketing.labels" . | nindent 4 }}
data:
  TICKETING_ADDRESSES: {{ include "ticketing.addresses" . | quote }}
  {{- if include "ticketing.isCluster" . }}
  TICKETING_FINGERPRINT: {{ quote .Values.cluster.fingerprint }}
  {{- end }}
