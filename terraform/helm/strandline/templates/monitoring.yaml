{{- include "strandline.restoreEmptyKeys" . -}}
{{- $name := include "strandline.name" . -}}
{{- $labels := merge (dict "app.kubernetes.io/name" $name) .Values.monitoring.labels | toJson -}}
{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  endpoints:
    # Only the headless Service has this port, so each broker is scraped once.
    - port: admin
      interval: 15s
      # Alerts and dashboards need one job for each cluster, and instances that outlive a pod's address.
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ .Release.Namespace }}/{{ $name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if .Values.security.enabled }}
      {{- $secret := include "strandline.clientSecret" (list . "prometheus" "monitoring" .Values.monitoring) }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}-bootstrap.{{ .Release.Namespace }}.svc
        {{- $tls := not (empty .Values.security.tlsSecretName) }}
        ca:
          {{- with .Values.security.caConfigMapName }}
          configMap: {name: {{ quote . }}, key: ca.crt}
          {{- else }}
          secret: {name: {{ $secret }}, key: {{ ternary "ca.crt" "ca.pem" $tls }}}
          {{- end }}
        cert:
          secret: {name: {{ $secret }}, key: {{ ternary "tls.crt" "client.pem" $tls }}}
        keySecret: {name: {{ $secret }}, key: {{ ternary "tls.key" "client.pem" $tls }}}
      {{- end }}
{{- if .Values.tableWriters }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}-table
  labels: {{ $labels }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}-table}
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
      # The alerts know table writers by this job, and each by its Deployment, which outlives a pod.
      relabelings:
        - {action: replace, targetLabel: job, replacement: strandline-table}
        - action: replace
          targetLabel: writer
          sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component]
          replacement: {{ .Release.Namespace }}/{{ $name }}-table-$1
{{- end }}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
