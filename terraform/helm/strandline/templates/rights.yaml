{{- /*
Gives the table writers with a certificate from the chart the rights to their topics. It is no hook,
because `helm --wait` would wait for the writers first.
*/ -}}
{{- include "strandline.restoreEmptyKeys" . -}}
{{- $name := include "strandline.name" . -}}
{{- $grants := dict -}}
{{- range $id, $writer := .Values.tableWriters -}}
{{- if and $.Values.security.enabled (not $writer.clientSecretName) -}}
{{- $suffix := regexFindAll "(^| )--group-suffix[= ][^ ]+" (join " " $writer.args) -1 | last | default "" | trim | trimPrefix "--group-suffix" | trimPrefix "=" | trim -}}
{{- $topics := list (print "--principal=User:CN=table-" $id) "--table" -}}
{{- $groups := list (first $topics) "--operation=Read" -}}
{{- range $writer.topics -}}
{{- $topics = append $topics (print "--topic=" .) -}}
{{- $groups = append $groups (printf "--group=strandline-table-%s:%s" . $suffix) -}}
{{- end -}}
{{- $_ := set $grants (print "topics-" $id) $topics -}}
{{- if $suffix }}{{ $_ := set $grants (print "groups-" $id) $groups }}{{ end -}}
{{- end -}}
{{- end -}}

{{- define "strandline.rightsPod" -}}
{{- $root := first . -}}
{{- $name := include "strandline.name" $root -}}
metadata:
  labels: {{ merge (dict "app.kubernetes.io/name" (print $name "-rights")) $root.Values.podLabels | toJson }}
  annotations: {{ toJson $root.Values.podAnnotations }}
spec:
  restartPolicy: OnFailure
  automountServiceAccountToken: false
  {{- include "strandline.pod" $root | nindent 2 }}
  containers:
    {{- range $container, $flags := last . }}
    - name: {{ $container }}
      {{- include "strandline.container" $root | nindent 6 }}
      {{- include "strandline.smallResources" $root | nindent 6 }}
      args:
        - acl
        - grant
        - --bootstrap-server={{ include "strandline.bootstrap" $root }}
        - --command-config=/etc/strandline/client.properties
        {{- toYaml $flags | nindent 8 }}
      volumeMounts:
        - {name: config, mountPath: /etc/strandline, readOnly: true}
        {{- include "strandline.securityMount" $root | nindent 8 }}
    {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    {{- include "strandline.securityVolume" $root | nindent 4 }}
{{- end -}}

{{- if $grants }}
{{- $pod := include "strandline.rightsPod" (list . $grants) -}}
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot change, so another pod needs another name.
  name: {{ $name }}-rights-{{ sha256sum $pod | trunc 7 }}
  labels: {app.kubernetes.io/name: {{ $name }}-rights}
spec:
  # It fails until the brokers are up. This many tries last for days.
  backoffLimit: 1000
  template:
    {{- $pod | nindent 4 }}
{{- end }}
