{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ticketing.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "ticketing.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "ticketing.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- /* A rule with an empty `from` would admit all sources. */}}
    {{- with .Values.networkPolicy.clientsFrom }}
    - ports: [{ port: {{ include "ticketing.clientPort" $ }} }]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with .Values.networkPolicy.httpFrom }}
    - ports: [{ port: {{ include "ticketing.httpPort" $ }} }]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- if include "ticketing.isCluster" . }}
    - ports: [{ port: {{ include "ticketing.peerPort" . }} }]
      from:
        - podSelector:
            matchLabels: {{- include "ticketing.selector" . | nindent 14 }}
    {{- end }}
{{- end }}
