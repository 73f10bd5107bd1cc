# No image is published. Build Containerfile, push it to your registry and name it here.
image:
  repository: sekali
  tag: latest
  pullPolicy: IfNotPresent
imagePullSecrets: []

# 3 or 5. The nodes found the cluster together, so an upgrade cannot change the number.
nodes: 3
clusterDomain: cluster.local

# The secret with which the nodes prove themselves to each other. Without existingSecret, the first install generates one
# and upgrades keep it. Tools that render without access to the cluster (helm template, Argo CD) need existingSecret.
clusterSecret:
  existingSecret: ""
  key: cluster-secret

# Any setting of docs/configuration.md, such as log.retention.hours: 24. They override the chart's own.
settings: {}
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

storage:
  size: 100Gi
  className: ""

# Segments are read through the page cache, which counts towards a memory limit. Leave room for it if you set one.
resources:
  requests:
    cpu: 500m
    memory: 512Mi

# Each node runs on another value of this label. With required: false, they may share one, and fail together.
antiAffinity:
  topologyKey: kubernetes.io/hostname
  required: true

# Only the nodes reach each other's peer ports.
networkPolicy: true

nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
