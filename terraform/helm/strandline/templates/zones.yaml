{{- include "strandline.restoreEmptyKeys" . -}}
{{- $name := include "strandline.name" . -}}
{{- if or .Values.zones.required (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-zones")) }}
# Records whether the voters' volumes were all placed under zones.required. Like them, it outlives the release.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-zones
  labels: {app.kubernetes.io/name: {{ $name }}}
  annotations: {helm.sh/resource-policy: keep}
data:
  votersApart: {{ include "strandline.votersApart" . | default "false" | quote }}
{{- end }}
