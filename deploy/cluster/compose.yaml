# Three masters and three volume servers. Build the image as deploy/Containerfile describes, then:
#     docker compose -f deploy/cluster/compose.yaml up -d --wait
#     docker compose -f deploy/cluster/compose.yaml exec master1 weed cluster status
# The servers advertise their service names, so clients must be on the network `weed`.
name: weed

x-master: &master
  image: weed
  restart: unless-stopped
  stop_grace_period: 60s
  environment:
    WEED_IP_BIND: 0.0.0.0
    WEED_WHITELIST: 172.28.0.0/24,127.0.0.1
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
    WEED_WHITELIST: 172.28.0.0/24,127.0.0.1
    WEED_MSERVER: master1:9333,master2:9333,master3:9333
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:8080/readyz"]
    interval: 5s
    start_period: 30m

services:
  master1:
    <<: *master
    command: [master, -ip=master1]
    volumes: ["master1:/data"]
  master2:
    <<: *master
    command: [master, -ip=master2]
    volumes: ["master2:/data"]
  master3:
    <<: *master
    command: [master, -ip=master3]
    volumes: ["master3:/data"]
  volume1:
    <<: *volume
    command: [volume, -ip=volume1]
    volumes: ["volume1:/data"]
  volume2:
    <<: *volume
    command: [volume, -ip=volume2]
    volumes: ["volume2:/data"]
  volume3:
    <<: *volume
    command: [volume, -ip=volume3]
    volumes: ["volume3:/data"]

volumes:
  master1:
  master2:
  master3:
  volume1:
  volume2:
  volume3:

networks:
  default:
    name: weed
    ipam:
      config:
        - subnet: 172.28.0.0/24
