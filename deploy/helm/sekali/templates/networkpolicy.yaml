{{- if .Values.networkPolicy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sekali.name" . }}
  labels: {{- include "sekali.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "sekali.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "sekali.selector" . | nindent 14 }}
    - ports:
        # Some network plugins open only the first port of a range, so each of the chart's ports has an entry.
        - {protocol: TCP, port: 9092}
        - {protocol: TCP, port: 9094}
        - {protocol: TCP, port: 8080}
        # The ranges open every port but the two between nodes, so that listeners added in settings work.
        - {protocol: TCP, port: 1, endPort: 9191}
        {{- if or (.Values.admin).allowFrom (include "sekali.secured" .) }}
        # The admin port has neither TLS nor logins. No policy blocks the kubelet's probes of it.
        - {protocol: TCP, port: 9194, endPort: 9643}
        - {protocol: TCP, port: 9645, endPort: 65535}
        {{- else }}
        - {protocol: TCP, port: 9644}
        - {protocol: TCP, port: 9194, endPort: 65535}
        {{- end }}
    {{- with (.Values.admin).allowFrom }}
    - from: {{ toJson . }}
      ports: [{protocol: TCP, port: 9644}]
    {{- end }}
{{- end }}
