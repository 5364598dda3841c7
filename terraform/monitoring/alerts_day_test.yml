# Cases that last a day. They evaluate the rules less often than alerts_test.yml, to stay fast.
rule_files: [alerts.yml]
evaluation_interval: 1h
tests:
  - interval: 1m
    input_series:
      - {series: 'strandline_group_active{job="strandline", instance="a", group="lost"}', values: 1+0x30 stale}
      - {series: 'strandline_group_active{job="strandline", instance="b", group="lost"}', values: _x32 1+0x38 0+0x1500}
      - {series: 'strandline_group_lag{job="strandline", instance="b", group="lost", topic="t", partition="0"}', values: _x32 0+0x48 1+0x1490}
    alert_rule_test:
      - alertname: StrandlineGroupAbandoned
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, group: lost, topic: t}
            exp_annotations:
              summary: "Group lost has lost all its members and falls behind on t."
              remedy: "Start its consumers; `strandline group describe` shows how far behind they are. If the group is no longer needed, run `strandline group delete`."
      - {alertname: StrandlineGroupAbandoned, eval_time: 26h, exp_alerts: []}

  - name: a retired cluster pages for a day after its last scrape, or for as long as it has targets
    interval: 1h
    input_series:
      - {series: 'strandline_build_info{job="works", instance="a"}', values: 1+0x26}
      - {series: 'strandline_build_info{job="retired", instance="a"}', values: 1 stale}
      - {series: 'strandline_build_info{job="strandline", instance="a"}', values: 1 stale}
      - {series: 'up{job="strandline", instance="a"}', values: 1 0+0x25}
    promql_expr_test:
      - expr: group by (job, namespace) (ALERTS{alertname="StrandlineNoMetrics", alertstate="firing"})
        eval_time: 23h
        exp_samples:
          - {labels: '{job="retired"}', value: 1}
          - {labels: '{job="strandline"}', value: 1}
      - expr: group by (job, namespace) (ALERTS{alertname="StrandlineNoMetrics", alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{job="strandline"}', value: 1}
