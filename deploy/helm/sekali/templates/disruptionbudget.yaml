# A partition has three replicas and needs two, however many nodes there are.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "sekali.name" . }}
  labels: {{- include "sekali.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "sekali.selector" . | nindent 6 }}
