# The nodes' own names. They must resolve before the pods are ready, since none is ready without a majority.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sekali.name" . }}-nodes
  labels: {{- include "sekali.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "sekali.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: admin, port: 9644}
    - {name: peer, port: 9192}
    - {name: etcd, port: 9193}
---
# The clients' bootstrap address.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sekali.name" . }}
  labels: {{- include "sekali.labels" . | nindent 4 }}
spec:
  selector: {{- include "sekali.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    {{- if (.Values.http).enabled }}
    - {name: http, port: 8080, targetPort: http}
    {{- end }}
