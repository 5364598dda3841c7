{{- include "strandline.restoreEmptyKeys" . -}}
{{- $name := include "strandline.name" . -}}
{{- $external := .Values.external -}}
{{- if $external.type }}
{{- if not (or .Values.security.enabled $external.allowInsecure) }}
{{- fail "external.type would let anyone who reaches a broker read and delete all data: set security.enabled=true, or external.allowInsecure=true in a private network" }}
{{- end }}
{{- if and $external.loadBalancerSourceRanges (eq $external.type "NodePort") }}
{{- fail "external.loadBalancerSourceRanges does not restrict node ports: remove it, and use the nodes' firewall" }}
{{- end }}
{{- if gt (add $external.firstNodePort .Values.brokers) 65535 }}
{{- fail (printf "lower external.firstNodePort: the last broker would get port %d, which is above 65535" (add $external.firstNodePort .Values.brokers)) }}
{{- end }}
{{- /* Index 0 is the bootstrap Service, and index N+1 is broker N's. */}}
{{- range $index := until (add1 $.Values.brokers | int) }}
{{- $target := ternary $name (printf "%s-%d" $name (sub $index 1)) (eq $index 0) }}
{{- $annotations := merge (dict) $external.annotations }}
{{- with $external.domain }}{{ $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (print $target "." .) }}{{ end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $target }}-external
  labels: {app.kubernetes.io/name: {{ $name }}}
  annotations: {{ toJson $annotations }}
spec:
  type: {{ $external.type }}
  externalTrafficPolicy: {{ $external.trafficPolicy }}
  {{- with $external.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    app.kubernetes.io/name: {{ $name }}
  {{- if $index }}
    statefulset.kubernetes.io/pod-name: {{ $target }}
  # A broker can lead partitions before its pod is ready.
  publishNotReadyAddresses: true
  {{- end }}
  ports:
    - {name: external, port: 9095{{ with $external.firstNodePort }}, nodePort: {{ add . $index }}{{ end }}}
{{- end }}
{{- end }}
