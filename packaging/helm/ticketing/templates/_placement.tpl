{{/* The part of a pod's spec that decides on which machine it runs. */}}

{{- define "ticketing.placement" }}
  {{- $spec := pick .Values "nodeSelector" "priorityClassName" "tolerations" }}
  {{- $affinity := dict }}
  {{- with .Values.nodeAffinity }}{{ $_ := set $affinity "nodeAffinity" . }}{{ end }}
  {{- if include "ticketing.isCluster" . }}
    {{- if ne .Values.spread.machines "ignored" }}
      {{- $_ := set $affinity "podAntiAffinity" (include "ticketing.machines" . | fromYaml) }}
    {{- end }}
    {{- if ne .Values.spread.zones "ignored" }}
      {{- $_ := set $spec "topologySpreadConstraints" (include "ticketing.zones" . | fromYaml | list) }}
    {{- end }}
  {{- end }}
  {{- range $name, $value := set $spec "affinity" $affinity }}
    {{- if $value }}{{ dict $name $value | toYaml | nindent 0 }}{{ end }}
  {{- end }}
{{- end }}

{{- define "ticketing.machines" }}
{{- if eq .Values.spread.machines "required" }}
requiredDuringSchedulingIgnoredDuringExecution:
  - topologyKey: kubernetes.io/hostname
    labelSelector:
      matchLabels: {{- include "ticketing.selector" . | nindent 8 }}
{{- else }}
preferredDuringSchedulingIgnoredDuringExecution:
  - weight: 100
    podAffinityTerm:
      topologyKey: kubernetes.io/hostname
      labelSelector:
        matchLabels: {{- include "ticketing.selector" . | nindent 10 }}
{{- end }}
{{- end }}

{{- define "ticketing.zones" }}
topologyKey: topology.kubernetes.io/zone
maxSkew: 1
whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
labelSelector:
  matchLabels: {{- include "ticketing.selector" . | nindent 4 }}
{{- end }}
