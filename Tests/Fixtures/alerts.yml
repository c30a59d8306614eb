# promtool test rules: alerts that must fire although series stand still or are gone.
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
