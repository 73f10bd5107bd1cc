# Outlives an uninstall, as the volumes do, so that they are not reused with another number of nodes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sekali.name" . }}-founders
  labels: {{- include "sekali.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  nodes: {{ quote .Values.nodes }}
