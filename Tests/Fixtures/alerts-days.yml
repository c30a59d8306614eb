# For `promtool test rules`. These tests span days, so they evaluate the rules less often than those in alerts.yml.
rule_files: [../../deploy/alerts.yml]
evaluation_interval: 20m
tests:
  - name: balancing fills most of a new disk in a day
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: _x72 7900-16x288 3292x120}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="b"}', values: 900x71 900+8x288 3204x120}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="b"}', values: 8000x600}
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="c"}', values: 900x71 900+8x288 3204x120}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="c"}', values: 8000x600}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 40h, exp_samples: []}
  - name: a repair fills a quarter of a new disk
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: 7900-28x72 5884x220}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 24h, exp_samples: []}
  - name: a repair of 20 hours fills most of a new disk
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: 7900-24x240 2140x240}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
      - {series: 'weed_jobs_running{kind="repair", instance="m"}', values: 1x240 0x240}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 39h, exp_samples: []}
  - name: a repair takes the last tenth of a disk
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: 700-5x60}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
      - {series: 'weed_jobs_running{kind="repair", instance="m"}', values: 1x60}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 2h, exp_samples: [{value: 1}]}
  - name: uploads of ten minutes are no trend
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: 3000-300x2 2400x290}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="b"}', values: 3000x100 3000-300x2 2400x190}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="b"}', values: 8000x600}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 24h, exp_samples: []}
  - name: uploads fill empty disks
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: 7900-12x200}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="b"}', values: 7900-12x200}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="b"}', values: 8000x600}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 14h, exp_samples: [{value: 2}]}
  - name: nightly uploads fill a disk
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: 7900x60 7900-200x12 5500x275 5500-100x12 4300x100}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 34h, exp_samples: [{value: 1}]}
  - name: another program fills one disk during a move between two others
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: 3000x72 3000-20x60}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="b"}', values: 7900-16x140}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="b"}', values: 8000x600}
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="c"}', values: 900+16x140}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="c"}', values: 8000x600}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 6h, exp_samples: []}
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 9h, exp_samples: [{value: 1}]}
  - name: a disk is nearly full, although another gains as much
    interval: 5m
    input_series:
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="a"}', values: 700-5x60}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="a"}', values: 8000x600}
      - {series: 'SeaweedFS_volumeServer_resource{type="avail", instance="b"}', values: 900+5x60}
      - {series: 'SeaweedFS_volumeServer_resource{type="all", instance="b"}', values: 8000x600}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertname="WeedDiskFillsUp", alertstate="firing"}[2d]))', eval_time: 2h, exp_samples: [{value: 1}]}
