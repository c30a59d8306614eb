# Prometheus alert rules. See docs/operations/monitoring.md.
#
# Only the leader exports the state of the cluster. Alerts on that state drop the labels that name the master, and bridge two minutes
# without a value, so that an election neither resolves them nor restarts their delay.
groups:
  - name: weed
    rules:
      - alert: WeedServerDown
        # A target in a job of another name counts if it has been a server within a week.
        expr: up{job=~"seaweedfs-.*"} == 0 or up == 0 and on (job, instance) last_over_time(SeaweedFS_build_info[7d])
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} is down"
          action: Restart it. A volume server's replicas are repaired on other servers after 15 minutes.
      - alert: WeedNoLeader
        expr: absent(SeaweedFS_master_is_leader == 1)
        for: 1m
        annotations:
          summary: There is no leader, so uploads fail
          action: "Start the missing masters. `weed status` names them."
      # A Pushgateway keeps a dead server's last values, so no other rule notices it.
      - alert: WeedPushesStopped
        expr: time() - push_time_seconds{job=~"master|volumeServer|s3"} > 300
        annotations:
          summary: "{{ $labels.instance }} has pushed no metrics for 5 minutes"
          action: Restart it. If it was removed, delete its group from the Pushgateway.
      - alert: WeedClientsFail
        expr: >-
          (max without (instance, pod, node) (weed_requests_failing)
          or max without (instance, pod, node) (last_over_time(weed_requests_failing[2m]))) > 0
        for: 2m
        annotations:
          summary: "Some or all {{ $labels.kind }}s fail"
          action: "`weed status` says which and why."
      - alert: WeedVolumesUnavailable
        expr: >-
          (max without (instance, pod, node) (weed_volumes_unavailable)
          or max without (instance, pod, node) (last_over_time(weed_volumes_unavailable[2m]))) > 0
        for: 2m
        annotations:
          summary: "{{ $value }} volumes have no current replica, so their files cannot be read"
          action: "Start their servers. `weed status` names them."
      - alert: WeedShardsLost
        expr: >-
          (max without (instance, pod, node) (weed_volumes_with_issue{issue="shardsLost"})
          or max without (instance, pod, node) (last_over_time(weed_volumes_with_issue{issue="shardsLost"}[2m]))) > 0
        for: 2m
        annotations:
          summary: "{{ $value }} erasure-coded volumes have too few shards, so some files cannot be read"
          action: "Start the missing servers. `weed status` names them."
      - alert: WeedShardsDamaged
        expr: max without (instance, pod, node) (max_over_time(weed_volumes_with_issue{issue="shardDamaged"}[2m])) > 0
        for: 30m
        annotations:
          summary: "{{ $value }} volumes have damaged shards that were not rebuilt"
          action: "`weed status` names the disks, and says why the rebuild fails."
      - alert: WeedUnhealthy
        expr: min without (instance, pod, node) (min_over_time(weed_cluster_healthy[2m])) == 0
        for: 30m
        annotations:
          summary: The cluster has had a problem for 30 minutes
          action: "`weed status` gives the problem and its remedy."
      - alert: WeedCopiesMissing
        expr: min without (instance, pod, node) (min_over_time(weed_files_have_all_copies[2m])) == 0
        for: 20m
        annotations:
          summary: Volumes have been under-replicated or short of shards for 20 minutes
          action: "`weed status` lists them and says why repair is blocked."
      - alert: WeedDiskDown
        expr: weed_disk_up == 0
        for: 1m
        annotations:
          summary: "The disk of {{ $labels.dir }} on {{ $labels.instance }} is out of service"
          action: "Replace it before another one fails. `weed status` says what the machine still survives."
      - alert: WeedDirectoryRefusesWrites
        expr: SeaweedFS_volumeServer_disk_error_status > 0
        annotations:
          summary: "{{ $labels.instance }} rejects writes to {{ $labels.name }}"
          action: "The disk is full, read-only or hung. `weed status` says which, whether puts still work, and what to do."
      - alert: WeedDiskFillsUp
        # The four parts:
        # 1. At the rate of the last six hours, the disk is full in three days.
        # 2. That is no single burst: the disk filled as fast over 12 hours ago, or it is half full and still filling.
        # 3. That is no move, in which other disks gain space and the sum hardly falls. No automatic move uses a disk's last tenth.
        # 4. That is no repair, which fills a disk with data that the cluster already had.
        expr: >-
          predict_linear(SeaweedFS_volumeServer_resource{type="avail"}[6h], 3 * 86400) < 0
          and (
            SeaweedFS_volumeServer_resource{type="avail"} + 3 * 86400 * deriv(SeaweedFS_volumeServer_resource{type="avail"}[1d] offset 12h) < 0
            or predict_linear(SeaweedFS_volumeServer_resource{type="avail"}[30m], 3 * 86400) < 0
              unless ignoring (type)
                SeaweedFS_volumeServer_resource{type="avail"} > ignoring (type) SeaweedFS_volumeServer_resource{type="all"} / 2
          ) unless (
            delta(SeaweedFS_volumeServer_resource{type="avail"}[6h]) / 2
              + on (job) group_left () sum by (job) (delta(SeaweedFS_volumeServer_resource{type="avail"}[6h]) > 0) > 0
            and SeaweedFS_volumeServer_resource{type="avail"}
              + on (job) group_left () 12 * sum by (job) (delta(SeaweedFS_volumeServer_resource{type="avail"}[6h])) > 0
            and ignoring (type)
              SeaweedFS_volumeServer_resource{type="avail"} > ignoring (type) SeaweedFS_volumeServer_resource{type="all"} / 10
          ) unless ignoring (type) (
            SeaweedFS_volumeServer_resource{type="avail"} > ignoring (type) SeaweedFS_volumeServer_resource{type="all"} / 10
            and on () sum(avg_over_time(weed_jobs_running{kind=~"repair|rejoin|rebuild|replication"}[6h])) > 0.05
          )
        for: 1h
        annotations:
          summary: "{{ $labels.name }} on {{ $labels.instance }} will be full in three days"
          action: Add a server or a disk, or delete data.
      - alert: WeedNothingWritable
        # A collection without a writable volume matters only if somebody uploads to it.
        expr: sum by (collection) (increase(weed_assigns_without_volume_total[10m])) > 0
        for: 15m
        annotations:
          summary: "Collection \"{{ $labels.collection }}\" has no writable volume"
          action: "The error of an assign gives the reason. So does `weed status`, unless a client asks for impossible settings."
      - alert: WeedQuotaNearlyFull
        expr: >-
          max without (instance, pod, node) (max_over_time(weed_collection_bytes[2m]) / max_over_time(weed_collection_quota_bytes[2m])) >= 0.9
        for: 10m
        annotations:
          summary: "Collection \"{{ $labels.collection }}\" has used {{ $value | humanizePercentage }} of its quota"
          action: "Delete files, or raise the quota with `weed collection set`."
      - alert: WeedRequestsFail
        expr: sum by (instance) (rate(SeaweedFS_volumeServer_request_total{code=~"5.."}[5m])) > 0.1
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} is returning 5xx errors"
          action: Check its log.
      - alert: WeedSlowDisk
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(weed_sync_seconds_bucket[5m]))) > 1
        for: 10m
        annotations:
          summary: "p99 sync latency exceeds 1 s on {{ $labels.instance }}"
          action: Uploads are slow. Look for other load on the disk, or replace it.
      - alert: WeedFilesDamaged
        expr: weed_damaged_files > 0
        for: 15m
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} damaged files that were not repaired"
          action: "`weed status` names them. Restore them from a backup, and check the disk."
      - alert: WeedScrubOverdue
        expr: weed_scrub_overdue_volumes > 0 or weed_scrub_overdue_shards > 0
        for: 6h
        annotations:
          summary: "{{ $value }} volumes or shards on {{ $labels.instance }} were not scrubbed within the period"
          action: Check its log, or raise -maintenanceMBps or -scrubPeriodSeconds.
      - alert: WeedCopiesDiffer
        expr: weed_files_owed_oldest_seconds > 600
        annotations:
          summary: "{{ $labels.instance }} has had unreplicated writes for 10 minutes"
          action: Its log names the replica that rejects them.
      - alert: WeedClocksDiffer
        expr: >-
          (max without (instance, pod, node) (weed_clock_difference_seconds)
          or max without (instance, pod, node) (last_over_time(weed_clock_difference_seconds[2m]))) > 0
        for: 2m
        annotations:
          summary: "A clock differs from that of the leader by {{ $value }} s"
          action: "`weed status` names the machine. Check its time service."
      - alert: WeedCertificateExpires
        expr: min by (instance) (weed_tls_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 10m
        annotations:
          summary: "A certificate of {{ $labels.instance }}, or its CA, expires within 14 days"
          action: Replace the files. The server reloads them, and its log says why if it cannot.
      - alert: WeedTLSNotRequired
        expr: weed_tls_mode{mode=~"allow|prefer"} == 1
        for: 1d
        annotations:
          summary: "{{ $labels.instance }} still accepts plaintext"
          action: "Finish the rollout: `weed status` lists the plaintext peers."
      - alert: WeedSecurityReloadFailed
        expr: weed_security_reload_failed == 1
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} could not reload its security settings or certificates"
          action: "The previous ones still apply, and a restart may fail. The server's log gives the reason."
      - alert: WeedTierFailing
        expr: rate(weed_tier_failures_total[5m]) > 0.1 * rate(weed_tier_requests_total[5m])
        for: 10m
        annotations:
          summary: "More than a tenth of the requests of {{ $labels.instance }} to the object store fail"
          action: "`weed status` and `weed volume jobs` quote the store's answer. Check the store, and [tier] in security.toml."
      - alert: WeedMirrorBehind
        expr: max by (job) (weed_mirror_behind) == 1
        for: 5m
        annotations:
          summary: The standby is further behind than -maxLag, or its first copy is unfinished
          action: "`weed mirror status` names the cause. Check the link, and `journalctl -u weed-mirror`."
      - alert: WeedMirrorDiffers
        expr: max by (job) (weed_mirror_disputed_files + weed_mirror_damaged_files) > 0
        for: 5m
        annotations:
          summary: "The sites differ in {{ $value }} files that the primary may have lost or cannot read"
          action: "`weed mirror status` names the volumes and the command."
      - alert: WeedBucketsUnreadable
        expr: >-
          (max without (instance, pod, node) (weed_buckets_with_issue{issue=~".*Missing|namesUnavailable|namesDuplicated"})
          or max without (instance, pod, node) (last_over_time(weed_buckets_with_issue{issue=~".*Missing|namesUnavailable|namesDuplicated"}[2m]))) > 0
        for: 2m
        annotations:
          summary: "{{ $value }} buckets have objects that cannot be read: {{ $labels.issue }}"
          action: "`weed status` names the buckets and the commands."
      - alert: WeedSweepsStalled
        # A gateway that finds an overdue bucket needs twelve hours to sweep it.
        expr: max without (instance, pod, node) (max_over_time(weed_buckets_with_issue{issue=~"sweep.*"}[2m])) > 0
        for: 1d
        annotations:
          summary: "{{ $value }} buckets keep their unused files: {{ $labels.issue }}"
          action: "`weed status` names the buckets and the commands."
      - alert: WeedNoGateway
        expr: max without (instance, pod, node) (max_over_time(weed_buckets[2m]) > 0 and max_over_time(weed_s3_gateways[2m]) == 0)
        for: 5m
        annotations:
          summary: "No S3 gateway serves the {{ $value }} buckets"
          action: Start one. If one runs, check that it reaches the masters.
      - alert: WeedS3KeysDiffer
        expr: >-
          (max without (instance, pod, node) (weed_s3_key_sets)
          or max without (instance, pod, node) (last_over_time(weed_s3_key_sets[2m]))) > 1
        for: 5m
        annotations:
          summary: "The S3 gateways have {{ $value }} different sets of keys, so a revoked key may still work"
          action: "`weed status` names them. Give all the same key file."
      - alert: WeedS3KeysSwitchedOff
        expr: >-
          (max without (instance, pod, node) (weed_s3_keys_switched_off)
          or max without (instance, pod, node) (last_over_time(weed_s3_keys_switched_off[2m]))) > 0
        for: 5m
        annotations:
          summary: An S3 gateway refuses a key, because it cannot obey a field in the key file
          action: "`weed status` quotes the field."
      - alert: WeedS3RequestsFail
        # Status 501 only refuses a feature for which a client has asked.
        expr: sum by (instance) (rate(weed_s3_requests_total{code=~"50[037]"}[5m])) > 0.1
        for: 5m
        annotations:
          summary: "The S3 gateway {{ $labels.instance }} is returning 5xx errors"
          action: "Check its log, and `weed status`."
      - alert: WeedBackupFailing
        expr: max by (job, dir) (weed_cluster_backup_failing) == 1
        for: 5m
        annotations:
          summary: "The backup to {{ $labels.dir }} keeps failing, or has stopped running"
          action: "`weed status` names the machine, the cause and the command."
      # These come from `weed backup -metricsFile`, through the textfile collector of the node exporter.
      - alert: WeedBackupTooOld
        expr: time() - weed_backup_last_complete_timestamp_seconds > 2 * 86400
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has had no complete backup for 2 days"
          action: "See `journalctl -u weed-backup`, and whether its timer runs."
      - alert: WeedBackupFailed
        expr: weed_backup_last_run_success == 0
        annotations:
          summary: "The last backup to {{ $labels.dir }} on {{ $labels.instance }} has failed"
          action: "See `journalctl -u weed-backup`, fix the cause, and run it again."
