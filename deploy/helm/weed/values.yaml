# docs/operations/containers.md describes the tasks. A misspelled name here is an error.
# Whoever changes a default of the chart changes it in defaults.yaml too.

# The prefix of all names. The default is the release's name, or <release>-weed for a dependency.
# Never change it later: the servers would start with new, empty claims.
fullnameOverride: ""

image:
  # Build it from deploy/Containerfile.source, and push it to a registry that the nodes can reach.
  repository: weed
  # The default is the chart's version.
  tag: ""
  # A digest such as sha256:… takes the place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # The names of Secrets with the registry's credentials.
  pullSecrets: []

# The addresses that may write and administer. They must include the pod network.
whiteList: [10.0.0.0/8, "fd00::/8"]

# The addresses of reverse proxies, such as the Ingress controller's pods. The white list then applies to their clients.
trustedProxies: []

# These apply to all pods.
podLabels: {}
podAnnotations: {}
priorityClassName: ""
# An existing account. weed does not call the Kubernetes API.
serviceAccountName: ""
# Entries here replace those of the chart, which runs as user and group 1000 under the Pod Security standard "restricted".
podSecurityContext: {}
securityContext: {}
# Sets no user or group id, for platforms that choose their own, such as OpenShift.
platformAssignsUser: false

# The replication of uploads that name none. 001 is two replicas on different servers. Keep the quotes.
replication: "001"

master:
  # 1, 3, 5 or 7. Before you lower it, remove the last masters with `weed raft remove`.
  replicas: 3
  size: 1Gi
  # The default is the cluster's default class.
  storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  # Further flags of `weed master`, such as -volumeSizeLimitMB=8000.
  extraArgs: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  # Runs the pods without their masters, so that `weed raft recover` can use /data. No file ids are assigned meanwhile.
  stopped: false

volume:
  # Before you lower it, empty the last servers with `weed drain`.
  replicas: 3
  # Each server gets a claim for each disk. `type` is the disk type for rules and uploads, such as ssd; the default is hdd.
  disks:
    - {name: data, size: 100Gi, storageClass: "", type: ""}
  resources:
    requests: {cpu: 250m, memory: 512Mi}
  # Further flags of `weed volume`, such as -accessLog=-.
  extraArgs: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  # Makes each server's zone its rack, so that the replication 010 keeps replicas in different zones. This needs a
  # Kubernetes that copies the label topology.kubernetes.io/zone to pods (the feature PodTopologyLabelsAdmission).
  rackFromZone: false
  dataCenter: ""
  # The URL that assigns and lookups name for outside clients; $(POD) stands for the pod's name. The default is that of the Ingress.
  publicUrl: ""

ingress:
  # Serves files to the outside. It takes uploads only with tokens.publicUploads.
  enabled: false
  host: ""
  className: ""
  # A Secret with the host's certificate.
  tlsSecret: ""
  annotations: {}

# How masters, and volume servers, are kept apart: required, preferred or none.
spread:
  nodes: required
  zones: preferred

# A new pod counts as ready after this time, by which DNS caches must have its new address. Only then is the next one stopped.
readyAfterSeconds: 40

tokens:
  # A Secret whose entry `key` signs write tokens. Uploads and deletes then need one.
  secret: ""
  # A running cluster gets the key with false first.
  enforce: true
  # Admits uploads with a limited token from outside the white list, as browsers need.
  publicUploads: false

# Further environment variables of all pods, such as WEED_JWT_SIGNING_READ_KEY, in the form of a container's `env`.
extraEnv: []

tls:
  # A Secret with ca.crt, tls.crt and tls.key. All ports but those for metrics and S3 then use TLS.
  secret: ""
  # A running cluster goes through allow and prefer first.
  mode: require

metrics:
  # Serves metrics on the port named `metrics`, and adds the annotations prometheus.io/scrape and prometheus.io/port.
  enabled: false

backup:
  # Runs `weed backup` into a claim of its own, which stays when the release is uninstalled.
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
  # A Secret with WEED_TIER_URL, WEED_TIER_REGION, WEED_TIER_ACCESS_KEY and WEED_TIER_SECRET_KEY; see docs/operations/tier.md. Only the
  # volume servers and the prune job get it. Servers read it when they start, so restart them after a change.
  secretName: ""
  # A Secret whose ca.crt has the private CA of the store.
  caSecret: ""
  prune:
    # A Secret with a WEED_TIER_ACCESS_KEY and WEED_TIER_SECRET_KEY that may delete. If set, a CronJob runs `weed tier prune -yes`.
    # Never set it on a cluster that was started from a copy of another one's disks.
    secretName: ""
    # Without a schedule, the job runs only when you start it.
    schedule: ""
    resources:
      requests: {cpu: 100m, memory: 128Mi}

mirror:
  # The masters of the other site, as host:port with commas. If set, a Deployment runs `weed mirror run`, which must reach all servers of
  # both sites. Run `weed mirror follow` once; see docs/operations/mirror.md.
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
  # Runs S3 gateways behind the Service <name>-s3, on port 8333. whiteList does not apply to their clients.
  enabled: false
  # A Secret whose entry s3.json has the clients' keys. A change needs no restart.
  secret: ""
  # A Secret with tls.crt and tls.key, with which that port speaks only HTTPS. tls.secret does not affect it.
  tlsSecret: ""
  # With s3.example, the host photos.s3.example names a bucket, and the Ingress serves *.s3.example too.
  domainName: ""
  console:
    # Serves the web console on port 9001 of the same Service.
    enabled: false
    # The S3 address in its shared links, such as https://s3.example. Default: port 8333 of the console's host.
    endpoint: ""
  replicas: 2
  # A gateway's transfers take up to 1 GiB, or -transferMemoryMB in extraArgs, so a limit must be well above that.
  resources:
    requests: {cpu: 250m, memory: 1536Mi}
  # Further flags of `weed s3`, such as -accessLog=-.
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
    # A Secret with the host's certificate.
    tlsSecret: ""
    annotations: {}
