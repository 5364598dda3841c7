{{/* The name of the objects. It is also the brokers' only selector label, which cannot change. */}}
{{- define "strandline.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-strandline") (contains "strandline" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,47}$" $name) -}}
{{- fail (printf "choose another name for the release: %s must begin with a letter, and have no dot and at most 48 characters" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "strandline.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (include "strandline.name" .) | toYaml }}
{{- end }}

{{/* The first three brokers, at the port for the chart's own clients. These names also lead to pods that are not ready. */}}
{{- define "strandline.bootstrap" -}}
{{- $name := include "strandline.name" . -}}
{{- range until 3 -}}
{{ if . }},{{ end }}{{ $name }}-{{ . }}.{{ $name }}.{{ $.Release.Namespace }}.svc:{{ ternary 9094 9092 $.Values.security.enabled }}
{{- end -}}
{{- end }}

{{/* The labels of a pod that uses the store. The arguments are the root context and the pod's own labels. */}}
{{- define "strandline.podLabels" -}}
{{- $values := (first .).Values -}}
{{- $labels := merge (last .) $values.podLabels -}}
{{- if hasKey $values.serviceAccount.annotations "azure.workload.identity/client-id" -}}
{{- $_ := set $labels "azure.workload.identity/use" "true" -}}
{{- end -}}
{{ toYaml $labels }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "strandline.pod" -}}
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ toYaml (dict $field $value) }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. An image's tag cannot contain a plus sign. */}}
{{- define "strandline.container" -}}
image: {{ print .Values.image.repository ":" (.Values.image.tag | default .Chart.AppVersion | replace "+" "_") | toYaml }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* Without a deadline, Argo CD would wait for ever for a hook that cannot pull its image. */}}
{{- define "strandline.hookLife" -}}
restartPolicy: Never
activeDeadlineSeconds: 900
{{- end }}

{{- define "strandline.smallResources" -}}
resources:
  requests: {cpu: 10m, memory: 64Mi}
  limits: {cpu: 500m, memory: 256Mi}
{{- end }}

{{- define "strandline.podNameEnv" -}}
- name: POD_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
- name: POD_NAMESPACE
  valueFrom:
    fieldRef: {fieldPath: metadata.namespace}
- name: DOMAIN
  value: {{ include "strandline.name" . }}.$(POD_NAMESPACE).svc
{{- end }}

{{/*
Without this variable, Google's library looks for the metadata server only once, and GKE's can be late in a new pod.
A key file still comes first.
*/}}
{{- define "strandline.googleEnv" -}}
- {name: GCE_METADATA_HOST, value: 169.254.169.254}
{{- end }}

{{- define "strandline.storeSecret" -}}
- secretRef: {name: {{ .Values.store.secretName | default (print (include "strandline.name" .) "-store") | toYaml }}, optional: {{ not .Values.store.secretName }}}
{{- end }}

{{/* The user's Secret with the brokers' keys, or nothing. */}}
{{- define "strandline.ownSecret" -}}
{{- with .Values.security -}}
{{- if and .secretName .tlsSecretName }}{{ fail "set either security.secretName or security.tlsSecretName" }}{{ end -}}
{{- if and .caConfigMapName (not .tlsSecretName) }}{{ fail "security.caConfigMapName needs security.tlsSecretName" }}{{ end -}}
{{ .secretName | default .tlsSecretName | default "" }}
{{- end -}}
{{- end }}

{{- define "strandline.nodesSecret" -}}
{{ include "strandline.ownSecret" . | default (print (include "strandline.name" .) "-security") | toYaml }}
{{- end }}

{{/* A client's Secret. The arguments are the root context, the client's name, the path of its values, and those values. */}}
{{- define "strandline.clientSecret" -}}
{{- $own := (last .).clientSecretName -}}
{{- if and (not $own) (include "strandline.ownSecret" (first .)) -}}
{{- fail (printf "with your own keys, the chart issues no certificates: set %s.clientSecretName" (index . 2)) -}}
{{- end -}}
{{ $own | default (print (include "strandline.name" (first .)) "-" (index . 1)) | quote }}
{{- end }}

{{/* The sources of a projected volume with a TLS Secret. The arguments are the root context and the Secret's name. */}}
{{- define "strandline.tlsSources" -}}
{{- $ca := (first .).Values.security.caConfigMapName -}}
- secret:
    name: {{ last . }}
    {{- if $ca }}
    items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
- configMap: {name: {{ quote $ca }}, items: [{key: ca.crt, path: ca.crt}]}
    {{- end }}
{{- end }}

{{/* A TLS Secret lacks a node's settings, so the chart adds them. Hooks run before that ConfigMap exists. */}}
{{- define "strandline.securityVolume" -}}
- name: security
{{- if .Values.security.tlsSecretName }}
  projected:
    defaultMode: 0440
    sources:
      {{- include "strandline.tlsSources" (list . (include "strandline.nodesSecret" .)) | nindent 6 }}
      - configMap: {name: {{ include "strandline.name" . }}, optional: true, items: [{key: security.properties, path: server.properties}]}
{{- else }}
  secret: {secretName: {{ include "strandline.nodesSecret" . }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{- define "strandline.securityMount" -}}
- {name: security, mountPath: /run/secrets/strandline, readOnly: true}
{{- end }}
