{{/* Names, labels and addresses that several objects share. */}}

{{- define "ticketing.clientPort" }}5225{{ end }}
{{- define "ticketing.httpPort" }}9225{{ end }}
{{/* The server's default: the client port + 1000. */}}
{{- define "ticketing.peerPort" }}6225{{ end }}

{{/* Empty for a single server. */}}
{{- define "ticketing.isCluster" }}{{ if gt (int .Values.replicas) 1 }}true{{ end }}{{ end }}

{{- define "ticketing.name" }}
  {{- $suffix := contains "ticketing" .Release.Name | ternary "" "-ticketing" }}
  {{- .Values.fullnameOverride | default (print .Release.Name $suffix) }}
{{- end }}

{{- define "ticketing.selector" -}}
app.kubernetes.io/name: ticketing
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "ticketing.labels" -}}
{{ include "ticketing.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ print .Chart.Name "-" .Chart.Version | replace "+" "_" }}
{{- end }}

{{/*
Stands for all that cannot change pod by pod. It is part of the StatefulSet's selector, which Kubernetes lets no tool
change. So every later version of the chart must compute the same text.
*/}}
{{- define "ticketing.identity" }}
  {{- if include "ticketing.isCluster" . }}
    {{- $links := empty (include "ticketing.tlsSecret" (list . "peers")) | ternary "plain" "tls" }}
    {{- printf "%d-nodes-%s-%s" (int .Values.replicas) $links (trunc 34 .Values.cluster.id) }}
  {{- else }}
    {{- "single" }}
  {{- end }}
{{- end }}

{{/* The names of the servers in slot order, separated by commas. */}}
{{- define "ticketing.hosts" }}
  {{- $name := include "ticketing.name" . }}
  {{- $service := printf "%s.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain }}
  {{- if include "ticketing.isCluster" . }}
    {{- range $slot := until (int .Values.replicas) }}
      {{- if $slot }},{{ end }}{{ $name }}-{{ $slot }}.{{ $service }}
    {{- end }}
  {{- else }}
    {{- $service }}
  {{- end }}
{{- end }}

{{- define "ticketing.addresses" }}
  {{- range $slot, $host := include "ticketing.hosts" . | splitList "," }}
    {{- if $slot }},{{ end }}{{ $host }}:{{ include "ticketing.clientPort" $ }}
  {{- end }}
{{- end }}

{{/* The URL for clients. It names the token's file, at the path of the handbook's example. */}}
{{- define "ticketing.url" }}
  {{- $hasTls := include "ticketing.tlsSecret" (list . "clients") }}
  {{- empty $hasTls | ternary "ticketing" "ticketings" }}://{{ include "ticketing.addresses" . }}?
  {{- if include "ticketing.isCluster" . }}fingerprint={{ .Values.cluster.fingerprint }}&{{ end -}}
  token_file=/run/secrets/ticketing/token
  {{- if $hasTls }}&ca=/run/secrets/ticketing/ca.crt{{ end }}
{{- end }}

{{/* Takes a list: the context, and "clients" or "peers". Empty if that side has no TLS. */}}
{{- define "ticketing.tlsSecret" }}
  {{- $tls := get (first .).Values.tls (last .) }}
  {{- if $tls.secretName }}
    {{- $tls.secretName }}
  {{- else if $tls.issuerRef }}
    {{- include "ticketing.name" (first .) }}-{{ last . }}-tls
  {{- end }}
{{- end }}
