# The values of values.yaml, which templates cannot read. They fill in what `helm upgrade --reuse-values` leaves out.
fullnameOverride: ""
image:
  repository: weed
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
whiteList: [10.0.0.0/8, "fd00::/8"]
trustedProxies: []
podLabels: {}
podAnnotations: {}
priorityClassName: ""
serviceAccountName: ""
podSecurityContext: {}
securityContext: {}
platformAssignsUser: false
replication: "001"
master:
  replicas: 3
  size: 1Gi
  storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  extraArgs: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  stopped: false
volume:
  replicas: 3
  disks:
    - {name: data, size: 100Gi, storageClass: "", type: ""}
  resources:
    requests: {cpu: 250m, memory: 512Mi}
  extraArgs: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  rackFromZone: false
  dataCenter: ""
  publicUrl: ""
ingress:
  enabled: false
  host: ""
  className: ""
  tlsSecret: ""
  annotations: {}
spread:
  nodes: required
  zones: preferred
readyAfterSeconds: 40
tokens:
  secret: ""
  enforce: true
  publicUploads: false
extraEnv: []
tls:
  secret: ""
  mode: require
metrics:
  enabled: false
backup:
  enabled: false
  schedule: "0 3 * * *"
  generations: 7
  size: 100Gi
  storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}
tier:
  secretName: ""
  caSecret: ""
  prune:
    secretName: ""
    schedule: ""
    resources:
      requests: {cpu: 100m, memory: 128Mi}
mirror:
  peer: ""
  limitMBps: 50
  keepDeleted: 24h
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}
s3:
  enabled: false
  secret: ""
  tlsSecret: ""
  domainName: ""
  console:
    enabled: false
    endpoint: ""
  replicas: 2
  resources:
    requests: {cpu: 250m, memory: 1536Mi}
  extraArgs: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  ingress:
    enabled: false
    host: ""
    className: ""
    tlsSecret: ""
    annotations: {}
