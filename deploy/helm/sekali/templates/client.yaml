{{- if include "sekali.secured" . }}
# The client file of commands that run in the pods.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sekali.name" . }}-client
  labels: {{- include "sekali.labels" . | nindent 4 }}
data:
  client.properties: |
    bootstrap.servers={{ include "sekali.nodes" . | replace "," ":9092," }}:9092
    security.protocol={{ include "sekali.protocol" . }}
    {{- if include "sekali.caKey" . }}
    ssl.ca.location=/etc/sekali/client/ca.pem
    {{- end }}
    {{- if (.Values.auth).existingSecret }}
    config.providers=dir
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
    {{- $mechanisms := get (.Values.settings | default dict) "sasl.enabled.mechanisms" | default "SCRAM-SHA-512" }}
    sasl.mechanism={{ splitList "," $mechanisms | first | trim }}
    sasl.username={{ include "sekali.admin" . }}
    sasl.password=${dir:/etc/sekali/client:password}
    {{- end }}
{{- end }}
