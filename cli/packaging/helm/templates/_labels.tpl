{{- define "souverain.labels" -}}
{app.kubernetes.io/name: souverain, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}
