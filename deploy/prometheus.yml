# Scrapes masters and volume servers that were started with -metricsPort=9327.
# Replace the hosts with yours. List a `weed server` in one job only, or sums count it twice.
global:
  scrape_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: seaweedfs-master
    static_configs:
      - targets: [master1:9327, master2:9327, master3:9327]
  - job_name: seaweedfs-volume
    static_configs:
      - targets: [volume1:9327, volume2:9327]
  # Instead of the two jobs above, if the masters have -metrics.address. With both, sums count twice.
  # - job_name: seaweedfs-push
  #   honor_labels: true
  #   static_configs:
  #     - targets: [pushgateway:9091]
