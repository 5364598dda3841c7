{{- /* The rights of the brokers' init container, and of `helm test`. */ -}}
{{- include "strandline.restoreEmptyKeys" . -}}
{{- $name := include "strandline.name" . -}}
{{- if or .Values.zones.lookup (and (eq .Values.external.type "NodePort") (not .Values.external.domain)) }}
{{- $role := printf "%s:%s" $name .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
  labels: {app.kubernetes.io/name: {{ $name }}}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
  labels: {app.kubernetes.io/name: {{ $name }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "strandline.serviceAccount" . }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
{{- if or .Values.external.type .Values.zones.lookup }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
rules:
  {{- if .Values.zones.lookup }}
  - {apiGroups: [""], resources: [pods], verbs: [get], resourceNames: [{{ $name }}-0, {{ $name }}-1, {{ $name }}-2]}
  {{- end }}
  {{- if .Values.external.type }}
  - apiGroups: [""]
    resources: [services]
    verbs: [get]
    resourceNames:
      {{- range until (int .Values.brokers) }}
      - {{ $name }}-{{ . }}-external
      {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "strandline.serviceAccount" . }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
