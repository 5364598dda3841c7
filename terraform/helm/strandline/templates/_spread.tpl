{{/*
The brokers' affinity: the user's, and a preference for a zone and then a node with fewer brokers.
It must stay a preference. A broker's volume ties it to its place, so a hard rule of evenness
refuses its restart once an emptier zone or node exists.
*/}}
{{- define "strandline.affinity" -}}
{{- $affinity := deepCopy .Values.affinity -}}
{{- $anti := $affinity.podAntiAffinity | default dict -}}
{{- $terms := $anti.preferredDuringSchedulingIgnoredDuringExecution | default list -}}
{{- $brokers := dict "matchLabels" (dict "app.kubernetes.io/name" (include "strandline.name" .)) -}}
{{- range $key, $weight := dict "topology.kubernetes.io/zone" 100 "kubernetes.io/hostname" 50 -}}
{{- $terms = append $terms (dict "weight" $weight "podAffinityTerm" (dict "topologyKey" $key "labelSelector" $brokers)) -}}
{{- end -}}
{{- $_ := set $anti "preferredDuringSchedulingIgnoredDuringExecution" $terms -}}
{{- $_ = set $affinity "podAntiAffinity" $anti -}}
{{- toYaml $affinity -}}
{{- end }}

{{/* "true" if at least two voters have a volume already. `helm template` sees none. */}}
{{- define "strandline.votersArePlaced" -}}
{{- $bound := 0 -}}
{{- range until 3 -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" (include "strandline.name" $) .) -}}
{{- if dig "spec" "volumeName" "" $claim }}{{ $bound = add1 $bound }}{{ end -}}
{{- end -}}
{{- if gt $bound 1 }}true{{ end -}}
{{- end }}

{{/*
"true" if the pods get the hard rule that each voter has a zone of its own. Volumes that were placed
without the rule may share a zone, and the rule would leave one of their pods pending for good.
*/}}
{{- define "strandline.votersApart" -}}
{{- if .Values.zones.required -}}
{{- $record := lookup "v1" "ConfigMap" .Release.Namespace (print (include "strandline.name" .) "-zones") -}}
{{- if or (eq (dig "data" "votersApart" "" $record) "true") (not (include "strandline.votersArePlaced" .)) }}true{{ end -}}
{{- end -}}
{{- end }}
