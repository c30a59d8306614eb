# Turns on every option of the Helm chart, for Tests/System/containers.py.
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
spread: {nodes: preferred, zones: required}
tokens: {secret: weed-tokens}
extraEnv: [{name: WEED_LOG_JSON, value: "true"}]
tls: {secret: weed-tls}
metrics: {enabled: true}
backup: {enabled: true}
