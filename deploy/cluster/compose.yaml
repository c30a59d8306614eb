# Three masters and three volume servers. In a clone:
#     docker build -f deploy/Containerfile.source -t weed .
#     docker compose -f deploy/cluster/compose.yaml up -d --wait
#     docker compose -f deploy/cluster/compose.yaml exec master1 weed cluster status
#     curl -F file=@README.md http://127.0.0.1:9333/submit
# Clients on the host use each volume server's `publicUrl` (weed upload -usePublicUrl). Clients on the network `weed` use its `url`.
# The white list is whatever subnet that network gets. It admits the host, whose requests arrive from the network's gateway.
# To add an S3 gateway, make its key once, and name its profile:
#     docker compose -f deploy/cluster/compose.yaml run --rm s3 scaffold -config=s3 -output=/data
#     docker compose -f deploy/cluster/compose.yaml --profile s3 up -d --wait
name: weed

x-master: &master
  image: weed
  restart: unless-stopped
  stop_grace_period: 60s
  environment:
    WEED_IP_BIND: 0.0.0.0
    ADMIT_OWN_NETWORKS: "true"
    WEED_GUARD_ENFORCE: "true"
    WEED_PEERS: master1:9333,master2:9333,master3:9333
    WEED_DEFAULTREPLICATION: "001"
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:9333/readyz"]
    interval: 5s
    start_period: 1m

x-volume: &volume
  image: weed
  restart: unless-stopped
  stop_grace_period: 60s
  environment:
    WEED_IP_BIND: 0.0.0.0
    ADMIT_OWN_NETWORKS: "true"
    WEED_READDELETED: writers
    WEED_MSERVER: master1:9333,master2:9333,master3:9333
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:8080/readyz?joined=true"]
    interval: 5s
    start_period: 30m

services:
  master1:
    <<: *master
    command: [master, -ip=master1]
    ports: ["127.0.0.1:9333:9333"]
    volumes: ["master1:/data"]
  master2:
    <<: *master
    command: [master, -ip=master2]
    ports: ["127.0.0.1:9334:9333"]
    volumes: ["master2:/data"]
  master3:
    <<: *master
    command: [master, -ip=master3]
    ports: ["127.0.0.1:9335:9333"]
    volumes: ["master3:/data"]
  volume1:
    <<: *volume
    command: [volume, -ip=volume1, "-publicUrl=127.0.0.1:8080"]
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["volume1:/data"]
  volume2:
    <<: *volume
    command: [volume, -ip=volume2, "-publicUrl=127.0.0.1:8081"]
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["volume2:/data"]
  volume3:
    <<: *volume
    command: [volume, -ip=volume3, "-publicUrl=127.0.0.1:8082"]
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["volume3:/data"]
  s3:
    profiles: [s3]
    image: weed
    restart: unless-stopped
    stop_grace_period: 60s
    # For HTTPS, add -cert.file and -key.file, and give the health check -k and an https URL.
    command: [s3, -ip=s3, -ip.bind=0.0.0.0, "-master=master1:9333,master2:9333,master3:9333", -config=/data/s3.json]
    healthcheck:
      test: [CMD, curl, -fsS, "http://127.0.0.1:8333/healthz"]
      interval: 5s
      start_period: 1m
    # For the web console, add -console.port=9001 to the command, and "127.0.0.1:9001:9001" here.
    ports: ["127.0.0.1:8333:8333"]
    # This volume holds only the key file.
    volumes: ["s3:/data"]

volumes:
  master1:
  master2:
  master3:
  volume1:
  volume2:
  volume3:
  s3:

networks:
  default:
    name: weed
