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

# TLS for all clients. docs/kubernetes.md lists the names that the certificate needs.
tls:
  existingSecret: ""
  # The entry with both the private key and the certificate chain.
  key: tls-combined.pem
  # The entry with the CA that commands in the pods trust; "" for a public CA.
  caKey: ca.crt

# Logins and ACLs for all clients. The secret has an entry for each user, whose value is the password.
auth:
  existingSecret: ""
  # The first user, who may do everything.
  admin: admin
  # Further users with their ACLs, each as the flags of `sekali acl add`. An upgrade deletes a user who has left
  # this list, and each ALLOW of a listed user that is not listed here.
  #   checkout: [{producer: true, topic: payments}]
  users: {}

# The HTTP API, on port 8080 of the clients' Service.
http:
  enabled: false

# Kafka clients outside Kubernetes. Each node gets a Service of its own.
external:
  # The HOST:PORT at which those clients reach each node, in the order of the pods.
  addresses: []
  # LoadBalancer, NodePort (PORT is the node port), or ClusterIP behind a gateway of your own.
  type: LoadBalancer
  # For each Service. $(HOST) stands for the host of its address.
  annotations: {}
  # The CIDR ranges that a load balancer admits; empty: all.
  sourceRanges: []
  # Allows access from outside without tls or auth.
  allowInsecure: false

# Old segments and backups in S3; see docs/tiering.md. Each topic opts in with remote.storage.enable.
tiering:
  # s3://BUCKET/PREFIX. Empty: off.
  url: ""
  # Empty: AWS, in us-east-1.
  endpoint: ""
  region: ""
  # A secret whose entry ca.crt has the endpoint's CA; "" for a public CA.
  caSecret: ""
  # A secret whose entry "credentials" has the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=...
  existingSecret: ""
  # Or else a token of serviceAccountName, which the token service at this endpoint exchanges for the role's keys.
  webIdentity:
    endpoint: ""
    roleArn: ""
    audience: sts.amazonaws.com

# An existing service account for the nodes.
serviceAccountName: ""

# Who reaches metrics and profiles on port 9644, as the `from` of a network policy.
# Empty: only the nodes if tls or auth is on, and otherwise every pod.
admin:
  allowFrom: []

# An upgrade first checks that the nodes are ready, that their secrets exist, and that the new image starts and accepts
# the settings. Without those checks, an upgrade can stop a second node, or get stuck with one node down.
skipUpgradeCheck: false

# Of the StatefulSet. To release each pod's update yourself, set rollingUpdate.partition: see docs/kubernetes.md.
updateStrategy: {}

# Lets an upgrade turn off the TLS, logins or ACLs that the cluster has. Give it for that one upgrade.
removeSecurity: false

# Any setting of docs/configuration.md, such as log.retention.hours: 24. They override the chart's own, but one that
# would replace what tls, auth, http, external or tiering set is rejected.
settings: {}
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

storage:
  size: 100Gi # Records stay until you set a retention, such as log.retention.hours under settings.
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

# Of all pods. Where the platform chooses the ids, as OpenShift does, set runAsUser, runAsGroup and fsGroup to null.
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
