{{- with (.Values.external).addresses }}
{{- $external := $.Values.external }}
{{- $type := $external.type | default "LoadBalancer" }}
{{- if ne (len .) (int $.Values.nodes) }}
  {{- fail (printf "external.addresses has %d entries; give one for each of the %d nodes" (len .) (int $.Values.nodes)) }}
{{- end }}
{{- if and (ne (include "sekali.protocol" $) "SASL_SSL") (not $external.allowInsecure) }}
  {{- fail "external.addresses needs tls and auth; on a network that you trust, set external.allowInsecure=true" }}
{{- end }}
{{- if and $external.sourceRanges (ne $type "LoadBalancer") }}
  {{- fail "external.sourceRanges works only with external.type=LoadBalancer" }}
{{- end }}
{{- range $i, $address := . }}
{{- $pod := printf "%s-%d" (include "sekali.name" $) $i }}
{{- $port := splitList ":" $address | last }}
{{- $host := trimSuffix (print ":" $port) $address | trimAll "[]" }}
---
# A Kafka client connects to each node by its own address. A node can lead partitions before its pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  labels: {{- include "sekali.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations: {{ toJson . | replace "$(HOST)" $host }}
  {{- end }}
spec:
  type: {{ $type }}
  publishNotReadyAddresses: true
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "sekali.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: kafka
      port: {{ $port }}
      targetPort: external
      {{- if eq $type "NodePort" }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
{{- end }}
