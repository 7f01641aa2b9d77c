{{- range $side, $tls := .Values.tls }}
{{- if $tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "ticketing.name" $ }}-{{ $side }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "ticketing.labels" $ | nindent 4 }}
spec:
  secretName: {{ include "ticketing.tlsSecret" (list $ $side) | quote }}
  issuerRef: {{- toYaml $tls.issuerRef | nindent 4 }}
  dnsNames: {{- include "ticketing.hosts" $ | splitList "," | toYaml | nindent 4 }}
  # A handshake costs the server much less than with RSA.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages:
    - digital signature
    - server auth
    {{- if eq $side "peers" }}
    - client auth
    {{- end }}
{{- end }}
{{- end }}
