# Scrapes the three machines of docs/operations/install.md. Set `metricsPort = 9327` in /etc/weed/weed.toml on each.
global:
  scrape_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  # In a job named "seaweedfs-…", even a server that has never been up raises an alert. List each process once, or sums count it twice.
  - job_name: seaweedfs-server
    static_configs:
      - targets: [10.0.0.1:9327, 10.0.0.2:9327, 10.0.0.3:9327]
  # Gateways that run as processes of their own need a -metricsPort too.
  # - job_name: seaweedfs-s3
  #   static_configs:
  #     - targets: [10.0.0.1:9329, 10.0.0.2:9329]
  # The backup's metrics come from the node exporter of its machine; see docs/operations/backup.md.
  # - job_name: node
  #   static_configs:
  #     - targets: [10.0.0.1:9100]
  # Instead of the first job, if the masters have -metrics.address.
  # - job_name: seaweedfs-push
  #   honor_labels: true
  #   static_configs:
  #     - targets: [pushgateway:9091]
