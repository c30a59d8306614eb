# Turns on every option of the Helm chart, for Tests/System/operations/containers.py.
image: {tag: test, pullSecrets: [registry]}
master: {storageClass: fast, nodeSelector: {role: storage}, extraArgs: [-volumeSizeLimitMB=64]}
volume:
  disks:
    - {name: data, size: 1Ti}
    - {name: fast, size: 100Gi, storageClass: fast, type: ssd}
  resources: {limits: {memory: 2Gi}}
  tolerations: [{key: storage, operator: Exists}]
  extraArgs: [-accessLog=-]
  rackFromZone: true
  dataCenter: east
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 1, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: database}}}}
spread: {nodes: preferred, zones: required}
tokens: {secret: weed-tokens, publicUploads: true}
extraEnv: [{name: WEED_LOG_JSON, value: "true"}]
tls: {secret: weed-tls}
metrics: {enabled: true}
backup: {enabled: true, tolerations: [{key: storage, operator: Exists}]}
podLabels: {team: storage}
podAnnotations: {example.com/note: "a: b"}
podSecurityContext: {runAsUser: 1000650000}
serviceAccountName: default
trustedProxies: [10.9.0.0/24]
ingress: {enabled: true, host: files.example, className: nginx, tlsSecret: files}
mirror: {peer: "a1.example.com:9333,a2.example.com:9333", limitMBps: 20}
s3:
  enabled: true
  secret: s3-keys
  tlsSecret: s3-tls
  domainName: s3.example
  tolerations: [{key: storage, operator: Exists}]
  extraArgs: [-accessLog=-]
  ingress: {enabled: true, host: s3.example, className: nginx, tlsSecret: s3-public, annotations: {example.com/body-size: "0"}}
