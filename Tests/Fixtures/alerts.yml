# For `promtool test rules`. Tests/System/metrics-check fails if an alert has no test here.
rule_files: [../../deploy/alerts.yml]
tests:
  - name: all masters are down
    interval: 1m
    input_series:
      - {series: 'SeaweedFS_master_is_leader{instance="a"}', values: 1 1 1 stale}
      - {series: 'SeaweedFS_master_is_leader{instance="b"}', values: 0 0 0 stale}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedNoLeader"})', eval_time: 2m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedNoLeader", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - name: pushes stop
    interval: 1m
    input_series:
      - {series: 'push_time_seconds{job="master", instance="a"}', values: 0+60x10 600x10}
      - {series: 'push_time_seconds{job="volumeServer", instance="b"}', values: 0+60x21}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedPushesStopped"})', eval_time: 12m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedPushesStopped", alertstate="firing"})', eval_time: 17m, exp_samples: [{value: 1}]}
  - name: backups stop
    interval: 1m
    input_series:
      - {series: 'weed_backup_last_complete_timestamp_seconds{dir="/b"}', values: 3600x3000}
      - {series: 'weed_backup_last_run_success{dir="/b"}', values: 1x3000}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"WeedBackup.*"})', eval_time: 48h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedBackupTooOld", alertstate="firing"})', eval_time: 49h30m, exp_samples: [{value: 1}]}
  - name: a reload keeps failing
    interval: 1m
    input_series:
      - {series: 'weed_security_reload_failed{instance="a"}', values: 0 1x10}
      - {series: 'weed_security_reload_failed{instance="b"}', values: 0 1 0x9}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedSecurityReloadFailed", alertstate="firing"})', eval_time: 8m, exp_samples: [{value: 1}]}
  - name: a quota stays nearly full across an election
    interval: 1m
    input_series:
      - {series: 'weed_collection_bytes{instance="a", collection="full"}', values: 95x5 stale}
      - {series: 'weed_collection_quota_bytes{instance="a", collection="full"}', values: 100x5 stale}
      - {series: 'weed_collection_bytes{instance="b", collection="full"}', values: _x6 95x10}
      - {series: 'weed_collection_quota_bytes{instance="b", collection="full"}', values: _x6 100x10}
      - {series: 'weed_collection_bytes{instance="b", collection="roomy"}', values: 89x16}
      - {series: 'weed_collection_quota_bytes{instance="b", collection="roomy"}', values: 100x16}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedQuotaNearlyFull", alertstate="firing"})', eval_time: 11m, exp_samples: [{value: 1}]}
  - name: nothing is writable, which matters only while assigns fail
    interval: 1m
    input_series:
      - {series: 'SeaweedFS_master_volume_layout_writable{collection="old"}', values: 0x60}
      - {series: 'weed_assigns_without_volume_total{instance="a", collection="app"}', values: 0x30 1+1x30}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedNothingWritable"})', eval_time: 29m, exp_samples: []}
      - expr: count by (collection) (ALERTS{alertname="WeedNothingWritable", alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{collection="app"}', value: 1}]
  - name: volumes stay unavailable across an election
    interval: 1m
    input_series:
      - {series: 'weed_volumes_unavailable{instance="a"}', values: 0x4 3x1 stale}
      - {series: 'weed_volumes_unavailable{instance="b"}', values: _x8 3x9 0x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedVolumesUnavailable", alertstate="firing"})', eval_time: 6m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedVolumesUnavailable", alertstate="firing"})', eval_time: 7m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedVolumesUnavailable", alertstate="firing"})', eval_time: 17m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedVolumesUnavailable", alertstate="firing"})', eval_time: 21m, exp_samples: []}
  - name: shards stay lost across an election
    interval: 1m
    input_series:
      - {series: 'weed_volumes_with_issue{issue="shardsLost", instance="a"}', values: 0x4 1x1 stale}
      - {series: 'weed_volumes_with_issue{issue="shardsLost", instance="b"}', values: _x8 1x9 0x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedShardsLost", alertstate="firing"})', eval_time: 6m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedShardsLost", alertstate="firing"})', eval_time: 7m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedShardsLost", alertstate="firing"})', eval_time: 17m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedShardsLost", alertstate="firing"})', eval_time: 21m, exp_samples: []}
  - name: shards stay damaged across an election
    interval: 1m
    input_series:
      - {series: 'weed_volumes_with_issue{issue="shardDamaged", instance="a"}', values: 0x4 1x15 stale}
      - {series: 'weed_volumes_with_issue{issue="shardDamaged", instance="b"}', values: _x22 1x23 0x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedShardsDamaged", alertstate="firing"})', eval_time: 34m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedShardsDamaged", alertstate="firing"})', eval_time: 35m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedShardsDamaged", alertstate="firing"})', eval_time: 45m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedShardsDamaged", alertstate="firing"})', eval_time: 49m, exp_samples: []}
  - name: puts fail for five minutes
    interval: 1m
    input_series:
      - {series: 'weed_requests_failing{kind="put", instance="a"}', values: 0x4 1x4 0x10}
      - {series: 'weed_requests_failing{kind="get", instance="a"}', values: 0x20}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedClientsFail", alertstate="firing"})', eval_time: 6m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedClientsFail", alertstate="firing"})', eval_time: 8m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedClientsFail", alertstate="firing"})', eval_time: 10m, exp_samples: []}
  - name: the cluster stays unhealthy across an election
    interval: 1m
    input_series:
      - {series: 'weed_cluster_healthy{instance="a"}', values: 1x4 0x15 stale}
      - {series: 'weed_cluster_healthy{instance="b"}', values: _x22 0x23 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedUnhealthy", alertstate="firing"})', eval_time: 34m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedUnhealthy", alertstate="firing"})', eval_time: 35m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedUnhealthy", alertstate="firing"})', eval_time: 45m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedUnhealthy", alertstate="firing"})', eval_time: 49m, exp_samples: []}
  - name: replicas stay missing across an election
    interval: 1m
    input_series:
      - {series: 'weed_files_have_all_copies{instance="a"}', values: 1x4 0x10 stale}
      - {series: 'weed_files_have_all_copies{instance="b"}', values: _x17 0x18 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedCopiesMissing", alertstate="firing"})', eval_time: 24m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedCopiesMissing", alertstate="firing"})', eval_time: 25m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedCopiesMissing", alertstate="firing"})', eval_time: 35m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedCopiesMissing", alertstate="firing"})', eval_time: 39m, exp_samples: []}
  - name: a clock stays wrong across an election
    interval: 1m
    input_series:
      - {series: 'weed_clock_difference_seconds{instance="a"}', values: 0x4 60x1 stale}
      - {series: 'weed_clock_difference_seconds{instance="b"}', values: _x8 60x9 0x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedClocksDiffer", alertstate="firing"})', eval_time: 6m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedClocksDiffer", alertstate="firing"})', eval_time: 7m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedClocksDiffer", alertstate="firing"})', eval_time: 17m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedClocksDiffer", alertstate="firing"})', eval_time: 21m, exp_samples: []}
  - name: a new leader misses volumes for a moment
    interval: 1m
    input_series:
      - {series: 'weed_volumes_unavailable{instance="a"}', values: 0x4 stale}
      - {series: 'weed_volumes_unavailable{instance="b"}', values: _x5 9 0x9}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedVolumesUnavailable", alertstate="firing"})', eval_time: 6m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedVolumesUnavailable", alertstate="firing"})', eval_time: 7m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedVolumesUnavailable", alertstate="firing"})', eval_time: 8m, exp_samples: []}
  - name: a server is down
    interval: 1m
    input_series:
      - {series: 'up{job="seaweedfs-server", instance="a"}', values: 1 0x9}
      - {series: 'up{job="other", instance="b"}', values: 0x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedServerDown", alertstate="firing"})', eval_time: 2m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedServerDown", alertstate="firing"})', eval_time: 3m, exp_samples: [{value: 1}]}
  - name: a pod is down
    interval: 1m
    input_series:
      - {series: 'up{job="pods", instance="a"}', values: 1 0x19}
      - {series: 'SeaweedFS_build_info{job="pods", instance="a"}', values: 1 stale}
      - {series: 'up{job="pods", instance="b"}', values: 1 0x19}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedServerDown", alertstate="firing"})', eval_time: 15m, exp_samples: [{value: 1}]}
  - name: one disk dies, and the server of another restarts
    interval: 1m
    input_series:
      - {series: 'weed_disk_up{dir="/a"}', values: 1 0 0 0}
      - {series: 'weed_disk_up{dir="/b"}', values: 1 0 1 1}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedDiskDown", alertstate="firing"})', eval_time: 1m, exp_samples: []}
      - {expr: 'count by (dir) (ALERTS{alertname="WeedDiskDown", alertstate="firing"})', eval_time: 2m, exp_samples: [{labels: '{dir="/a"}', value: 1}]}
  - name: a directory rejects writes
    interval: 1m
    input_series:
      - {series: 'SeaweedFS_volumeServer_disk_error_status{name="/a"}', values: 0 0 1}
      - {series: 'SeaweedFS_volumeServer_disk_error_status{name="/b"}', values: 0x2}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedDirectoryRefusesWrites", alertstate="firing"})', eval_time: 1m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedDirectoryRefusesWrites", alertstate="firing"})', eval_time: 2m, exp_samples: [{value: 1}]}
  - name: one disk fills within three days, and another in ten
    interval: 1m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", name="/a"}', values: 2880-1x120}
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", name="/b"}', values: 14400-1x120}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"})', eval_time: 50m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"})', eval_time: 70m, exp_samples: [{value: 1}]}
  - name: requests fail
    interval: 1m
    input_series:
      - {series: 'SeaweedFS_volumeServer_request_total{instance="a", code="500"}', values: 0x5 60+60x20}
      - {series: 'SeaweedFS_volumeServer_request_total{instance="b", code="404"}', values: 0+60x25}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedRequestsFail", alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedRequestsFail", alertstate="firing"})', eval_time: 15m, exp_samples: [{value: 1}]}
  - name: syncs are slow
    interval: 1m
    input_series:
      - {series: 'weed_sync_seconds_bucket{instance="a", le="1"}', values: 0+90x20}
      - {series: 'weed_sync_seconds_bucket{instance="a", le="4"}', values: 0+100x20}
      - {series: 'weed_sync_seconds_bucket{instance="a", le="+Inf"}', values: 0+100x20}
      - {series: 'weed_sync_seconds_bucket{instance="b", le="1"}', values: 0+100x20}
      - {series: 'weed_sync_seconds_bucket{instance="b", le="4"}', values: 0+100x20}
      - {series: 'weed_sync_seconds_bucket{instance="b", le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedSlowDisk", alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedSlowDisk", alertstate="firing"})', eval_time: 15m, exp_samples: [{value: 1}]}
  - name: files stay damaged on one server, and are repaired on another
    interval: 1m
    input_series:
      - {series: 'weed_damaged_files{instance="a"}', values: 2x20}
      - {series: 'weed_damaged_files{instance="b"}', values: 2x5 0x15}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedFilesDamaged", alertstate="firing"})', eval_time: 14m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedFilesDamaged", alertstate="firing"})', eval_time: 16m, exp_samples: [{value: 1}]}
  - name: a scrub of volumes is overdue
    interval: 1m
    input_series:
      - {series: 'weed_scrub_overdue_volumes{instance="a"}', values: 1x400}
      - {series: 'weed_scrub_overdue_shards{instance="a"}', values: 0x400}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedScrubOverdue", alertstate="firing"})', eval_time: 5h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedScrubOverdue", alertstate="firing"})', eval_time: 6h, exp_samples: [{value: 1}]}
  - name: a scrub of shards is overdue
    interval: 1m
    input_series:
      - {series: 'weed_scrub_overdue_volumes{instance="a"}', values: 0x400}
      - {series: 'weed_scrub_overdue_shards{instance="a"}', values: 1x400}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedScrubOverdue", alertstate="firing"})', eval_time: 5h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedScrubOverdue", alertstate="firing"})', eval_time: 6h, exp_samples: [{value: 1}]}
  - name: hints stay pending
    interval: 1m
    input_series:
      - {series: 'weed_files_owed_oldest_seconds{instance="a"}', values: 0+60x15}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedCopiesDiffer", alertstate="firing"})', eval_time: 10m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedCopiesDiffer", alertstate="firing"})', eval_time: 11m, exp_samples: [{value: 1}]}
  - name: one certificate of a server is about to expire
    interval: 1m
    input_series:
      - {series: 'weed_tls_certificate_expiry_timestamp_seconds{instance="a", endpoint="http"}', values: 86400x15}
      - {series: 'weed_tls_certificate_expiry_timestamp_seconds{instance="a", endpoint="grpc"}', values: 9999999x15}
      - {series: 'weed_tls_certificate_expiry_timestamp_seconds{instance="b", endpoint="http"}', values: 9999999x15}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedCertificateExpires", alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedCertificateExpires", alertstate="firing"})', eval_time: 10m, exp_samples: [{value: 1}]}
  - name: a rollout of TLS is not finished
    interval: 1m
    input_series:
      - {series: 'weed_tls_mode{instance="a", mode="prefer"}', values: 1x1500}
      - {series: 'weed_tls_mode{instance="b", mode="require"}', values: 1x1500}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedTLSNotRequired", alertstate="firing"})', eval_time: 23h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedTLSNotRequired", alertstate="firing"})', eval_time: 24h, exp_samples: [{value: 1}]}
  - name: a backup fails
    interval: 1m
    input_series:
      - {series: 'weed_backup_last_run_success{dir="/b"}', values: 1 1 0 1}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedBackupFailed", alertstate="firing"})', eval_time: 1m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedBackupFailed", alertstate="firing"})', eval_time: 2m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedBackupFailed", alertstate="firing"})', eval_time: 3m, exp_samples: []}
  - name: a backup keeps failing, also across an election
    interval: 1m
    input_series:
      - {series: 'weed_cluster_backup_failing{job="m", instance="a", dir="/b"}', values: 0 1 1 stale}
      - {series: 'weed_cluster_backup_failing{job="m", instance="b", dir="/b"}', values: _x3 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedBackupFailing", alertstate="firing"})', eval_time: 5m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedBackupFailing", alertstate="firing"})', eval_time: 6m, exp_samples: [{value: 1}]}
  - name: the object store refuses one server, and throttles another now and then
    interval: 1m
    input_series:
      - {series: 'weed_tier_requests_total{instance="a"}', values: 0+6x20}
      - {series: 'weed_tier_failures_total{instance="a"}', values: 0+6x20}
      - {series: 'weed_tier_requests_total{instance="b"}', values: 0+600x20}
      - {series: 'weed_tier_failures_total{instance="b"}', values: 0+6x20}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedTierFailing", alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedTierFailing", alertstate="firing"})', eval_time: 12m, exp_samples: [{value: 1}]}
  - name: the standby stays behind, also across an election
    interval: 1m
    input_series:
      - {series: 'weed_mirror_behind{job="m", instance="a"}', values: 0 1 1 stale}
      - {series: 'weed_mirror_behind{job="m", instance="b"}', values: _x3 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedMirrorBehind", alertstate="firing"})', eval_time: 5m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedMirrorBehind", alertstate="firing"})', eval_time: 6m, exp_samples: [{value: 1}]}
  - name: damage keeps a file from the standby
    interval: 1m
    input_series:
      - {series: 'weed_mirror_disputed_files{instance="a"}', values: 0x10}
      - {series: 'weed_mirror_damaged_files{instance="a"}', values: 0 1x9}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedMirrorDiffers", alertstate="firing"})', eval_time: 5m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedMirrorDiffers", alertstate="firing"})', eval_time: 6m, exp_samples: [{value: 1}]}
  - name: a bucket lacks its names, also across an election
    interval: 1m
    input_series:
      - {series: 'weed_buckets_with_issue{instance="a", issue="namesMissing"}', values: 0 1 stale}
      - {series: 'weed_buckets_with_issue{instance="b", issue="namesMissing"}', values: _x3 1 1 0}
      - {series: 'weed_buckets_with_issue{instance="b", issue="namesWithoutSpare"}', values: 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedBucketsUnreadable", alertstate="firing"})', eval_time: 2m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedBucketsUnreadable", alertstate="firing"})', eval_time: 3m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedBucketsUnreadable", alertstate="firing"})', eval_time: 5m, exp_samples: []}
  - name: a sweep waits for the operator, and an overdue one catches up
    interval: 1m
    input_series:
      - {series: 'weed_buckets_with_issue{instance="a", issue="sweepWaiting"}', values: 1x1500}
      - {series: 'weed_buckets_with_issue{instance="a", issue="sweepOverdue"}', values: 1x720 0x780}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedSweepsStalled", alertstate="firing"})', eval_time: 23h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedSweepsStalled", alertstate="firing"})', eval_time: 24h, exp_samples: [{value: 1}]}
  - name: the last gateway stops, beside a cluster without buckets
    interval: 1m
    input_series:
      - {series: 'weed_buckets{job="m", instance="a"}', values: 2x15}
      - {series: 'weed_s3_gateways{job="m", instance="a"}', values: 1 0x14}
      - {series: 'weed_buckets{job="n", instance="b"}', values: 0x15}
      - {series: 'weed_s3_gateways{job="n", instance="b"}', values: 0x15}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedNoGateway", alertstate="firing"})', eval_time: 6m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedNoGateway", alertstate="firing"})', eval_time: 9m, exp_samples: [{value: 1}]}
  - name: the gateways' keys differ during a short rollout, and later for good
    interval: 1m
    input_series:
      - {series: 'weed_s3_key_sets{job="m", instance="a"}', values: 1 2 2 1x6 2x10}
      - {series: 'weed_s3_keys_switched_off{job="m", instance="a"}', values: 0x9 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"WeedS3Keys.*", alertstate="firing"})', eval_time: 7m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedS3KeysDiffer", alertstate="firing"})', eval_time: 17m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="WeedS3KeysSwitchedOff", alertstate="firing"})', eval_time: 17m, exp_samples: [{value: 1}]}
  - name: one gateway fails, and another refuses a feature
    interval: 1m
    input_series:
      - {series: 'weed_s3_requests_total{instance="a", code="503"}', values: 0+60x15}
      - {series: 'weed_s3_requests_total{instance="b", code="501"}', values: 0+60x15}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WeedS3RequestsFail", alertstate="firing"})', eval_time: 4m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="WeedS3RequestsFail", alertstate="firing"})', eval_time: 8m, exp_samples: [{value: 1}]}
