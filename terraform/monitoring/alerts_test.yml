# In each case the cluster is healthy for an hour, has the fault for an hour, and recovers.
# Further series are near misses, which must stay quiet.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'strandline_build_info{job="strandline", instance="a"}', values: 1+0x60 stale _x59 1+0x79}
    alert_rule_test:
      - {alertname: StrandlineNoMetrics, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineNoMetrics
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline}
            exp_annotations:
              summary: "Prometheus gets metrics from no node of strandline."
              remedy: "Start the nodes, and check that the scrape targets match admin.listeners, which is on loopback by default. For a retired cluster, or a job with a new name or namespace, remove the old targets and silence this alert for a day. If the job is no cluster, rename it. After your last cluster, remove this rule."
      - {alertname: StrandlineNoMetrics, eval_time: 160m, exp_alerts: []}

  - name: no node was ever scraped
    interval: 1m
    input_series:
      - {series: 'up{job="logs", instance="a"}', values: 0+0x10}
    alert_rule_test:
      - alertname: StrandlineNoMetrics
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "Prometheus gets metrics from no node of Strandline."
              remedy: "Start the nodes, and check that the scrape targets match admin.listeners, which is on loopback by default. For a retired cluster, or a job with a new name or namespace, remove the old targets and silence this alert for a day. If the job is no cluster, rename it. After your last cluster, remove this rule."

  - name: dead clusters beside one that works
    interval: 1m
    input_series:
      - {series: 'strandline_build_info{job="kubernetes-pods", namespace="works", instance="a"}', values: 1+0x30}
      - {series: 'strandline_quorum_has_leader{job="kubernetes-pods", namespace="works", instance="a"}', values: 1+0x30}
      - {series: 'strandline_build_info{job="kubernetes-pods", namespace="works", instance="b"}', values: 1+0x10 stale}
      - {series: 'strandline_build_info{job="kubernetes-pods", namespace="gone", instance="c"}', values: 1+0x10 stale}
      - {series: 'strandline_quorum_has_leader{job="kubernetes-pods", namespace="gone", instance="c"}', values: 1+0x10 stale}
      - {series: 'strandline_build_info{job="kubernetes-pods", namespace="split", instance="d"}', values: 1+0x30}
      - {series: 'strandline_quorum_has_leader{job="kubernetes-pods", namespace="split", instance="d"}', values: 1+0x10 0+0x19}
      - {series: 'up{job="strandline-unseen", instance="a"}', values: 0+0x30}
      - {series: 'strandline_build_info{job="waits", instance="a"}', values: 1+0x10 stale 1+0x18}
      - {series: 'strandline_quorum_has_leader{job="waits", instance="a"}', values: 1+0x10 stale}
      - {series: 'strandline_build_info{job="exits", instance="a"}', values: 1+0x10 stale _x2 1 stale _x2 1 stale _x2 1 stale _x2 1 stale}
      - {series: 'strandline_quorum_has_leader{job="exits", instance="a"}', values: 1+0x10 stale}
      - {series: 'strandline_build_info{job="restarts", instance="a"}', values: 1+0x30}
      - {series: 'strandline_quorum_has_leader{job="restarts", instance="a"}', values: 1+0x10 stale _x3 1+0x15}
      # These jobs are no clusters.
      - {series: 'up{job="strandline-table", instance="a"}', values: 0+0x30}
      - {series: 'up{job="strandline-hosts", instance="a"}', values: 0+0x30}
      - {series: 'up{job="strandline-hosts", instance="b"}', values: 1+0x30}
      - {series: 'up{job="other", instance="a"}', values: 0+0x30}
    promql_expr_test:
      - expr: group by (job, namespace) (ALERTS{alertname="StrandlineNoController", alertstate="firing"})
        eval_time: 14m
        exp_samples:
          - {labels: '{job="kubernetes-pods", namespace="split"}', value: 1}
      - expr: group by (job, namespace) (ALERTS{alertname="StrandlineNoController", alertstate="firing"})
        eval_time: 29m
        exp_samples:
          - {labels: '{job="kubernetes-pods", namespace="split"}', value: 1}
          - {labels: '{job="waits"}', value: 1}
          - {labels: '{job="exits"}', value: 1}
      - expr: group by (job, namespace) (ALERTS{alertname="StrandlineNoMetrics", alertstate="firing"})
        eval_time: 29m
        exp_samples:
          - {labels: '{job="kubernetes-pods", namespace="gone"}', value: 1}
          - {labels: '{job="strandline-unseen"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'up{job="strandline", instance="a"}', values: 1+0x60 0+0x59 1+0x79}
      - {series: 'up{job="other", instance="a"}', values: 0+0x200}
    alert_rule_test:
      - {alertname: StrandlineNodeDown, eval_time: 63m, exp_alerts: []}
      - alertname: StrandlineNodeDown
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a does not answer scrapes."
              remedy: "Read the node's log and start it again; if it runs, check that Prometheus can reach its admin.listeners."
      - {alertname: StrandlineNodeDown, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_build_info{job="strandline", instance="a"}', values: 1+0x200}
      - {series: 'strandline_node_id{job="strandline", instance="a"}', values: 1+0x60 stale _x59 1+0x79}
    alert_rule_test:
      - {alertname: StrandlineNodeNotStarting, eval_time: 75m, exp_alerts: []}
      - alertname: StrandlineNodeNotStarting
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a runs but has not finished starting."
              remedy: "Open /readyz on that address, which says what the node waits for."
      - {alertname: StrandlineNodeNotStarting, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_build_info{job="strandline", instance="a"}', values: 1+0x200}
      - {series: 'strandline_build_info{job="strandline", instance="b"}', values: 1+0x200}
      - {series: 'process_start_time_seconds{job="strandline", instance="a"}', values: 0+0x60 60+60x59 3600+0x79}
      - {series: 'process_start_time_seconds{job="strandline", instance="b"}', values: 0+0x110 1+0x89}
    alert_rule_test:
      - {alertname: StrandlineNodeRestarting, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineNodeRestarting
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a keeps restarting."
              remedy: "Look for the cause at the end of each run's log, and for out-of-memory kills in the kernel's log."
      - {alertname: StrandlineNodeRestarting, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_quorum_has_leader{job="strandline", instance="a"}', values: 1+0x60 0+0x59 1+0x79}
      - {series: 'strandline_quorum_has_leader{job="strandline", instance="b"}', values: 1+0x60 0+0x59 1+0x79}
    alert_rule_test:
      - {alertname: StrandlineNoController, eval_time: 61m, exp_alerts: []}
      - alertname: StrandlineNoController
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline}
            exp_annotations:
              summary: "The cluster has no controller, so failed leaders are not replaced."
              remedy: "Start or reconnect a majority of the voters; `strandline cluster status` shows which are missing. If no node has finished starting, /readyz says what each waits for."
      - {alertname: StrandlineNoController, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_quorum_has_leader{job="strandline", instance="a"}', values: 1+0x60 0+0x59 1+0x79}
      - {series: 'strandline_quorum_has_leader{job="strandline", instance="b"}', values: 1+0x200}
    alert_rule_test:
      - {alertname: StrandlineNodeCutOff, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineNodeCutOff
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a cannot reach the controller."
              remedy: "Check the network and the firewall between this node and the voters' controller listeners."
      - {alertname: StrandlineNodeCutOff, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_cluster_fenced_brokers{job="strandline", instance="a"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_cluster_fenced_brokers{job="strandline", instance="b"}', values: 0+0x60 1+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineBrokerFenced, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineBrokerFenced
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline}
            exp_annotations:
              summary: "Brokers that are down or cut off: 1."
              remedy: "Start the broker that `strandline cluster status` shows as fenced, or remove a retired one with `strandline cluster forget ID`."
      - {alertname: StrandlineBrokerFenced, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'process_open_fds{job="strandline", instance="a"}', values: 85+0x60 95+0x59 85+0x79}
      - {series: 'process_max_fds{job="strandline", instance="a"}', values: 100+0x200}
      - {series: 'strandline_build_info{job="strandline", instance="a"}', values: 1+0x200}
    alert_rule_test:
      - {alertname: StrandlineFileDescriptorsLow, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineFileDescriptorsLow
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a uses over 90% of its file descriptors."
              remedy: "Raise the limit (LimitNOFILE or ulimit -n) and restart the node."
      - {alertname: StrandlineFileDescriptorsLow, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_limit_hits_total{job="strandline", instance="a", limit="connections"}', values: 0+0x60 5+5x59 300+0x79}
      - {series: 'strandline_limit_hits_total{job="strandline", instance="a", limit="connection_idle"}', values: 0+0x60 5+5x59 300+0x79}
    alert_rule_test:
      - {alertname: StrandlineConnectionLimitReached, eval_time: 70m, exp_alerts: []}
      - alertname: StrandlineConnectionLimitReached
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a, limit: connections}
            exp_annotations:
              summary: "a keeps reaching its limit of connections."
              remedy: "Find the client that leaks connections with `strandline cluster clients --by connections`, or raise max.connections, max.connections.per.ip or the limit of file descriptors."
      - {alertname: StrandlineConnectionLimitReached, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_cluster_offline_partitions{job="strandline", instance="a"}', values: 0+0x60 2+0x59 0+0x79}
      - {series: 'strandline_cluster_offline_partitions{job="strandline", instance="b"}', values: 0+0x60 2+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlinePartitionsOffline, eval_time: 61m, exp_alerts: []}
      - alertname: StrandlinePartitionsOffline
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline}
            exp_annotations:
              summary: "Partitions without a leader: 2."
              remedy: "Bring back a broker that was in sync; if none can return, `strandline cluster status` shows what is left and how to elect it."
      - {alertname: StrandlinePartitionsOffline, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_cluster_under_min_isr_partitions{job="strandline", instance="a"}', values: 1+0x60 3+0x59 1+0x79}
      - {series: 'strandline_cluster_under_min_isr_partitions{job="strandline", instance="b"}', values: 1+0x60 3+0x59 1+0x79}
      - {series: 'strandline_cluster_offline_partitions{job="strandline", instance="a"}', values: 1+0x200}
      - {series: 'strandline_cluster_offline_partitions{job="strandline", instance="b"}', values: 1+0x200}
    alert_rule_test:
      - {alertname: StrandlinePartitionsBelowMinISR, eval_time: 62m, exp_alerts: []}
      - alertname: StrandlinePartitionsBelowMinISR
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline}
            exp_annotations:
              summary: "Partitions that have a leader but refuse acks=all: 2."
              remedy: "Mend the cause in the first line of `strandline cluster status`, and stop no further broker."
      - {alertname: StrandlinePartitionsBelowMinISR, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_cluster_under_replicated_partitions{job="strandline", instance="a"}', values: 0+0x60 2+0x59 0+0x79}
      - {series: 'strandline_cluster_under_replicated_partitions{job="strandline", instance="b"}', values: 0+0x60 2+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlinePartitionsUnderReplicated, eval_time: 75m, exp_alerts: []}
      - alertname: StrandlinePartitionsUnderReplicated
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline}
            exp_annotations:
              summary: "Partitions with a replica out of sync: 2."
              remedy: "Find the lagging broker with `strandline cluster status`, and check its log, disk and network."
      - {alertname: StrandlinePartitionsUnderReplicated, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_isr_shrinks_total{job="strandline", instance="a"}', values: 0+0x60 1+1x59 60+0x79}
    alert_rule_test:
      - {alertname: StrandlineReplicasFlapping, eval_time: 90m, exp_alerts: []}
      - alertname: StrandlineReplicasFlapping
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline}
            exp_annotations:
              summary: "Followers keep falling out of sync."
              remedy: "The leaders log `lagging followers left the ISR` with the brokers' ids. Check those brokers' disks and network, or raise replica.lag.time.max.ms and restart the brokers."
      - {alertname: StrandlineReplicasFlapping, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_compaction_uncleanable_partitions{job="strandline", instance="a"}', values: 0+0x60 1+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineCompactionStopped, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineCompactionStopped
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "Partitions that a no longer compacts: 1."
              remedy: "Remove the cause that the broker logs with `partition is not compacted any more`, and restart the broker."
      - {alertname: StrandlineCompactionStopped, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_oldest_open_transaction_seconds{job="strandline", instance="a"}', values: 590+0x60 700+0x59 590+0x79}
    alert_rule_test:
      - {alertname: StrandlineTransactionOpenLong, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineTransactionOpenLong
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline}
            exp_annotations:
              summary: "A transaction has been open for over 10 minutes and holds back read_committed consumers."
              remedy: "Find its id with `strandline txn list --older-than 10m`, and end it with `strandline txn abort ID`, which fences its producer. If none is listed, run `strandline txn find-hanging`. If that finds none, the transaction has timed out, or is open at a mirror's source."
      - {alertname: StrandlineTransactionOpenLong, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_late_transaction_partitions{job="strandline", instance="a"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_late_transaction_partitions{job="strandline", instance="b"}', values: 0+0x60 1+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineTransactionHanging, eval_time: 62m, exp_alerts: []}
      - alertname: StrandlineTransactionHanging
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline}
            exp_annotations:
              summary: "Partitions with a transaction that has outlived transaction.max.timeout.ms: 2."
              remedy: "Bring any offline partitions back, then run `strandline txn find-hanging` and end what it lists with `strandline txn abort`."
      - {alertname: StrandlineTransactionHanging, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_disk_free_bytes{job="strandline", instance="a", dir="/logs"}', values: 115+0x60 105+0x59 115+0x79}
      - {series: 'strandline_disk_size_bytes{job="strandline", instance="a", dir="/logs"}', values: 1000+0x200}
      - {series: 'strandline_disk_reserved_bytes{job="strandline", instance="a", dir="/logs"}', values: 10+0x200}
    alert_rule_test:
      - {alertname: StrandlineDiskLow, eval_time: 70m, exp_alerts: []}
      - alertname: StrandlineDiskLow
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a, dir: /logs}
            exp_annotations:
              summary: "/logs on a has under 10% of its space left."
              remedy: "Check in `strandline tier status` that the store works and uploads keep up, then grow the volume, or lower local.retention.bytes of tiered topics or retention.bytes of untiered ones."
      - {alertname: StrandlineDiskLow, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_producer_ids{job="strandline", instance="a"}', values: 900000+0x60 1100000+0x59 5000+0x79}
    alert_rule_test:
      - {alertname: StrandlineManyProducerIds, eval_time: 70m, exp_alerts: []}
      - alertname: StrandlineManyProducerIds
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a keeps over a million producer ids in memory."
              remedy: "Make the application that keeps creating producers reuse one; in `strandline quota top --by requests`, look for many requests with few bytes, or for numbered client ids. A lower producer.id.expiration.ms forgets idle ones sooner; keep it above the producers' delivery.timeout.ms."
      - {alertname: StrandlineManyProducerIds, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_disk_free_inodes{job="strandline", instance="a", dir="/logs"}', values: 105+0x60 95+0x59 125+0x79}
      - {series: 'strandline_disk_size_inodes{job="strandline", instance="a", dir="/logs"}', values: 1000+0x200}
    alert_rule_test:
      - {alertname: StrandlineDiskInodesLow, eval_time: 70m, exp_alerts: []}
      - alertname: StrandlineDiskInodesLow
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a, dir: /logs}
            exp_annotations:
              summary: "/logs on a has under 10% of its inodes left."
              remedy: "Check in `strandline tier status` that uploads keep up, then grow the volume, remove other files, or lower the retention of untiered topics."
      - {alertname: StrandlineDiskInodesLow, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_disk_free_bytes{job="strandline", instance="a", dir="/logs"}', values: 350+0x60 347-3x59 170+0x79}
      - {series: 'strandline_disk_size_bytes{job="strandline", instance="a", dir="/logs"}', values: 1000+0x200}
      - {series: 'strandline_disk_reserved_bytes{job="strandline", instance="a", dir="/logs"}', values: 10+0x200}
      - {series: 'strandline_disk_free_bytes{job="strandline", instance="a", dir="/roomy"}', values: 990-4x120 510+0x79}
      - {series: 'strandline_disk_size_bytes{job="strandline", instance="a", dir="/roomy"}', values: 1000+0x200}
      - {series: 'strandline_disk_reserved_bytes{job="strandline", instance="a", dir="/roomy"}', values: 10+0x200}
    alert_rule_test:
      - {alertname: StrandlineDiskFilling, eval_time: 75m, exp_alerts: []}
      - alertname: StrandlineDiskFilling
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a, dir: /logs}
            exp_annotations:
              summary: "At its present pace, /logs on a is full within four hours."
              remedy: "Check in `strandline tier status` that the store works and uploads keep up, then grow the volume or lower the retention of untiered topics."
      - {alertname: StrandlineDiskFilling, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_disk_full{job="strandline", instance="a", dir="/logs"}', values: 0+0x60 1+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineDiskFull, eval_time: 61m, exp_alerts: []}
      - alertname: StrandlineDiskFull
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline, instance: a, dir: /logs}
            exp_annotations:
              summary: "/logs on a is full and refuses writes."
              remedy: "First mend the store or any other pause that `strandline tier status` shows, then grow the volume or trim untiered topics. A tiered topic would lose its whole tier before it frees the disk. Writes resume without a restart."
      - {alertname: StrandlineDiskFull, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_disk_hung{job="strandline", instance="a", dir="/logs"}', values: 0+0x60 1+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineDiskHung, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineDiskHung
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline, instance: a, dir: /logs}
            exp_annotations:
              summary: "Calls to /logs on a do not return."
              remedy: "Check the volume and the kernel's log; the node comes back by itself with its disk."
      - {alertname: StrandlineDiskHung, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_disk_slow{job="strandline", instance="a", dir="/logs"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_disk_slow{job="strandline", instance="a", dir="/hung"}', values: 1+0x200}
      - {series: 'strandline_disk_hung{job="strandline", instance="a", dir="/hung"}', values: 1+0x200}
    alert_rule_test:
      - {alertname: StrandlineDiskSlow, eval_time: 64m, exp_alerts: []}
      - alertname: StrandlineDiskSlow
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a, dir: /logs}
            exp_annotations:
              summary: "Syncs of /logs on a take 100 ms or more on average."
              remedy: "The volume may be at its limit. Find the busiest topics with `strandline cluster load`, and give their producers a quota, or raise the volume's throughput and IOPS. Otherwise check its other users and the kernel's log. `strandline cluster status` shows how long a sync takes."
      - {alertname: StrandlineDiskSlow, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_disk_offline{job="strandline", instance="a", dir="/logs"}', values: 0+0x60 1+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineDiskOffline, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineDiskOffline
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline, instance: a, dir: /logs}
            exp_annotations:
              summary: "/logs on a is offline after an I/O error."
              remedy: "Repair or replace the disk and restart the broker, as docs/disks.md and docs/cluster.md describe."
      - {alertname: StrandlineDiskOffline, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_store_up{job="strandline", instance="a"}', values: 1+0x60 0+0x59 1+0x79}
    alert_rule_test:
      - {alertname: StrandlineStoreDown, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineStoreDown
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline, instance: a}
            exp_annotations:
              summary: "a cannot use the object store, so old records are unreadable and its disk fills."
              remedy: "Run `strandline tier status`, which says whether to check the endpoint, the bucket or the credentials. Restart the brokers if you change a remote.store key."
      - {alertname: StrandlineStoreDown, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_bucket_direct_bytes_total{job="strandline", instance="writer", cause="put_failed"}', values: 0+0x60 1000+1000x59 60000+0x79}
      - {series: 'strandline_bucket_bundled_bytes_total{job="strandline", instance="writer"}', values: 0+1000x60 60000+0x59 61000+1000x79}
      - {series: 'strandline_bucket_store_unavailable{job="strandline", instance="follower", verb="get"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_bucket_bundles_total{job="strandline", instance="follower", verb="get", result="failed"}', values: 0+0x60 1000+1000x59 60000+0x79}
      - {series: 'strandline_bucket_direct_bytes_total{job="strandline", instance="small", cause="small"}', values: 0+1000x200}
      - {series: 'strandline_bucket_direct_bytes_total{job="strandline", instance="small", cause="put_failed"}', values: 0+0x200}
      - {series: 'strandline_bucket_bundled_bytes_total{job="strandline", instance="small"}', values: 0+0x200}
      - {series: 'strandline_bucket_direct_bytes_total{job="strandline", instance="rare", cause="get_failed"}', values: 0+10x200}
      - {series: 'strandline_bucket_bundled_bytes_total{job="strandline", instance="rare"}', values: 0+1000x200}
      - {series: 'strandline_bucket_store_unavailable{job="strandline", instance="idle", verb="put"}', values: 1+0x200}
      - {series: 'strandline_bucket_bundles_total{job="strandline", instance="idle", verb="put", result="failed"}', values: 2+0x200}
    alert_rule_test:
      - {alertname: StrandlineBucketTopicsDirect, eval_time: 72m, exp_alerts: []}
      - alertname: StrandlineBucketTopicsDirect
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: writer}
            exp_annotations:
              summary: "Bucket topics go direct on writer because the object store fails, so their records cross zones at full price."
              remedy: "Run `strandline tier status`, which says whether writes or reads of bundles fail; mend the store, or if it is only slow, raise bucket.write.timeout.ms and restart the brokers."
          - exp_labels: {severity: warning, job: strandline, instance: follower}
            exp_annotations:
              summary: "Bucket topics go direct on follower because the object store fails, so their records cross zones at full price."
              remedy: "Run `strandline tier status`, which says whether writes or reads of bundles fail; mend the store, or if it is only slow, raise bucket.write.timeout.ms and restart the brokers."
      - {alertname: StrandlineBucketTopicsDirect, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_bucket_deletion_failing{job="strandline", instance="a"}', values: 0+0x60 1+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineBundleDeletionFailing, eval_time: 72m, exp_alerts: []}
      - alertname: StrandlineBundleDeletionFailing
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "Old bundles cannot be deleted by a, so erased records stay in the object store and it grows."
              remedy: "Run `strandline tier status`, which has the cause; let the brokers list and delete under bundles/."
      - {alertname: StrandlineBundleDeletionFailing, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_oldest_pending_seconds{job="strandline", instance="a"}', values: 1700+0x60 1900+0x59 1700+0x79}
    alert_rule_test:
      - {alertname: StrandlineUploadsBehind, eval_time: 75m, exp_alerts: []}
      - alertname: StrandlineUploadsBehind
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "A segment on a has awaited its upload for over 30 minutes."
              remedy: "Mend the error, pause or open transaction that `strandline tier status` shows. Without one, raise remote.log.manager.copier.thread.pool.size and restart the broker. If topics delay uploads on purpose, raise this rule's threshold."
      - {alertname: StrandlineUploadsBehind, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_overdue_seconds{job="strandline", instance="a"}', values: 200+0x60 600+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineBackupBehind, eval_time: 63m, exp_alerts: []}
      - alertname: StrandlineBackupBehind
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "The backup of a in the store is 10m 0s further behind than it should be."
              remedy: "Run `strandline tier status`, which shows what would be lost and why. Mend that, then run `strandline tier flush`."
      - {alertname: StrandlineBackupBehind, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_journal_interval_seconds{job="strandline", instance="a"}', values: 10+0x199}
      - {series: 'strandline_remote_journal_lag_seconds{job="strandline", instance="a"}', values: 14+0x60 120+0x59 3+0x79}
      - {series: 'strandline_remote_journal_interval_seconds{job="strandline", instance="off"}', values: 0+0x199}
      - {series: 'strandline_remote_journal_lag_seconds{job="strandline", instance="off"}', values: 0+0x199}
    alert_rule_test:
      - {alertname: StrandlineJournalBehind, eval_time: 63m, exp_alerts: []}
      - alertname: StrandlineJournalBehind
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "The journal of a is 2m 0s behind, so a loss of all disks would take those records."
              remedy: "Run `strandline tier status`, which says why. The journal needs room in the store, and a link that carries every record twice."
      - {alertname: StrandlineJournalBehind, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_uncovered_topics{job="strandline", instance="a"}', values: 0+0x30 2+0x99 0+0x69}
    alert_rule_test:
      - {alertname: StrandlineTopicsNotBackedUp, eval_time: 80m, exp_alerts: []}
      - alertname: StrandlineTopicsNotBackedUp
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline}
            exp_annotations:
              summary: "The store is no backup of 2 topics."
              remedy: "Run `strandline tier status`, which names each topic and its setting; change that, or silence this alert if the topics may be lost."
      - {alertname: StrandlineTopicsNotBackedUp, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_restore_pending{job="strandline", instance="a"}', values: 0+0x9 1+0x9 0+0x19}
    alert_rule_test:
      - {alertname: StrandlineDisksRestored, eval_time: 5m, exp_alerts: []}
      - alertname: StrandlineDisksRestored
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline}
            exp_annotations:
              summary: "The cluster runs on restored disks, so retention and compaction are paused."
              remedy: "Run `strandline tier recover --execute`, check its warnings, and run `strandline tier resume`."
      - {alertname: StrandlineDisksRestored, eval_time: 30m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_bad_objects{job="strandline", instance="a"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_remote_scrub_missing{job="strandline", instance="a"}', values: 0+0x200}
    alert_rule_test:
      - {alertname: StrandlineObjectsLost, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineObjectsLost
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline}
            exp_annotations:
              summary: "Objects of the tier are missing or damaged."
              remedy: "Restore the keys that `strandline tier verify` names, and run it again. Check that no lifecycle rule expires live objects. The alert can last until the next daily comparison."
      - {alertname: StrandlineObjectsLost, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_sweep_failures_total{job="strandline", instance="a"}', values: 0+0x60 1+1x59 60+0x79}
      - {series: 'strandline_remote_manifest_failures_total{job="strandline", instance="a"}', values: 0+0x200}
    alert_rule_test:
      - {alertname: StrandlineTierUpkeepFailing, eval_time: 90m, exp_alerts: []}
      - alertname: StrandlineTierUpkeepFailing
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a keeps failing to delete expired objects or to write manifests."
              remedy: "Read the error in `strandline tier status`, and check that the credentials allow s3:DeleteObject and s3:PutObject."
      - {alertname: StrandlineTierUpkeepFailing, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_compaction_overdue_seconds{job="strandline", instance="a"}', values: 0+0x60 60+60x59 0+0x79}
      - {series: 'strandline_remote_compaction_overdue_seconds{job="strandline", instance="b"}', values: 0+0x116 60+60x3 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineErasureOverdue, eval_time: 65m, exp_alerts: []}
      - alertname: StrandlineErasureOverdue
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline, instance: a}
            exp_annotations:
              summary: "a keeps deleted or overwritten values readable past max.compaction.lag.ms."
              remedy: "Remove the cause that `strandline tier status` shows for the overdue partitions; if rewrites are too slow, raise log.cleaner.threads, log.cleaner.io.max.bytes.per.second or the lag."
      - {alertname: StrandlineErasureOverdue, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_remote_compaction_failing_partitions{job="strandline", instance="a"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_remote_compaction_failing_partitions{job="strandline", instance="b"}', values: 0+0x106 1+0x13 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineRewritesFailing, eval_time: 75m, exp_alerts: []}
      - alertname: StrandlineRewritesFailing
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a keeps failing to compact objects in the tier."
              remedy: "Mend the error that `strandline tier status` shows; no record is lost, and the broker tries again by itself."
      - {alertname: StrandlineRewritesFailing, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="slow", topic="t", partition="0"}', values: 0+0x60 5000+5000x59 300000+0x79}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="steady", topic="t", partition="0"}', values: 50000+0x200}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="recovering", topic="t", partition="0"}', values: 900000-1000x200}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="small", topic="t", partition="0"}', values: 0+0x60 1+1x59 60+0x79}
    alert_rule_test:
      - {alertname: StrandlineGroupFallingBehind, eval_time: 90m, exp_alerts: []}
      - alertname: StrandlineGroupFallingBehind
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, group: slow, topic: t}
            exp_annotations:
              summary: "Group slow falls further and further behind on t."
              remedy: "Start more or faster consumers, or remove an abandoned group with `strandline group delete GROUP`. For a table's group, see `strandline table status TOPIC --warehouse URL` instead."
      - {alertname: StrandlineGroupFallingBehind, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="stuck", topic="t", partition="0"}', values: 0+0x60 5+5x59 300+0x79}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="stuck", topic="t", partition="0"}', values: 7+0x200}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="stuck"}', values: 1+0x200}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="idle", topic="t", partition="0"}', values: 1+0x200}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="idle", topic="t", partition="0"}', values: 7+0x200}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="idle"}', values: 1+0x200}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="empty", topic="t", partition="0"}', values: 0+0x60 5+5x59 300+0x79}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="empty", topic="t", partition="0"}', values: 7+0x200}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="empty"}', values: 0+0x200}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="working", topic="t", partition="0"}', values: 0+0x60 5+5x59 300+0x79}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="working", topic="t", partition="0"}', values: 0+0x60 5+5x59 300+0x79}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="working"}', values: 1+0x200}
    alert_rule_test:
      - {alertname: StrandlineGroupStalled, eval_time: 75m, exp_alerts: []}
      - alertname: StrandlineGroupStalled
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, group: stuck, topic: t}
            exp_annotations:
              summary: "Group stuck has members but commits nothing on partitions of t that get new records."
              remedy: "Restart the member that `strandline group describe GROUP` shows there, or run `strandline group delete-offsets GROUP --topic TOPIC` if the group has left the topic."
      - {alertname: StrandlineGroupStalled, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_group_lag_retention_ratio{job="strandline", instance="a", group="slow", topic="t"}', values: 0.69+0.001x120 0.8-0.001x79}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="slow", topic="t", partition="0"}', values: 0+1x200}
      - {series: 'strandline_group_lag_retention_ratio{job="strandline", instance="a", group="near", topic="t"}', values: 0.74+0x200}
    alert_rule_test:
      - {alertname: StrandlineGroupNearRetention, eval_time: 64m, exp_alerts: []}
      - alertname: StrandlineGroupNearRetention
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, group: slow, topic: t}
            exp_annotations:
              summary: "Group slow lags by over three quarters of the retention of t, which may delete records that it has not read."
              remedy: "Raise retention.ms with `strandline topic alter`, and start more or faster consumers. If the group has left the topic, run `strandline group delete-offsets GROUP --topic TOPIC`. Retention goes by timestamps, so new records with old timestamps count too. A slow replay from the tier can fire the alert briefly."
      - {alertname: StrandlineGroupNearRetention, eval_time: 160m, exp_alerts: []}

  - name: only a share that falls through commits is a replay
    interval: 1m
    input_series:
      # It begins with a reset of offsets, and its coordinator moves.
      - {series: 'strandline_group_lag_retention_ratio{job="strandline", instance="a", group="replay", topic="t"}', values: 0+0x19 1.1-0.0001x19 stale}
      - {series: 'strandline_group_lag_retention_ratio{job="strandline", instance="b", group="replay", topic="t"}', values: _x40 1.098-0.0001x20}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="replay", topic="t", partition="0"}', values: 5000+0x19 0+1x19 stale}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="b", group="replay", topic="t", partition="0"}', values: _x40 20+1x20}
      # Retention deletes this group's oldest records. Another cluster has a replay of the same name.
      - {series: 'strandline_group_lag_retention_ratio{job="strandline", instance="a", group="overtaken", topic="t"}', values: 1.1+0.001x19 1.05+0.001x19 1+0.001x20}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="overtaken", topic="t", partition="0"}', values: 7+0x60}
      - {series: 'strandline_group_lag_retention_ratio{job="other", instance="a", group="overtaken", topic="t"}', values: 1.1-0.001x60}
      - {series: 'strandline_group_committed_offset{job="other", instance="a", group="overtaken", topic="t", partition="0"}', values: 0+1x60}
      - {series: 'strandline_group_lag_retention_ratio{job="strandline", instance="a", group="steady", topic="t"}', values: 0.8-0.0000001x60}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="steady", topic="t", partition="0"}', values: 0+1x60}
    promql_expr_test:
      - expr: group by (job, group) (ALERTS{alertname="StrandlineGroupNearRetention", alertstate="firing"})
        eval_time: 27m
        exp_samples:
          - {labels: '{job="strandline", group="overtaken"}', value: 1}
          - {labels: '{job="strandline", group="steady"}', value: 1}
      - expr: group by (job, group) (ALERTS{alertname="StrandlineGroupNearRetention", alertstate="firing"})
        eval_time: 46m
        exp_samples:
          - {labels: '{job="strandline", group="overtaken"}', value: 1}
          - {labels: '{job="strandline", group="steady"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'strandline_share_oldest_unfinished_seconds{job="strandline", instance="a", group="pinned", topic="t", partition="0"}', values: 0+60x90 0+0x30}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="pinned", topic="t", partition="0"}', values: 7+0x90 9000+0x30}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="pinned", topic="t", partition="0"}', values: 9000-10x90 0+0x30}
      - {series: 'strandline_share_oldest_unfinished_seconds{job="strandline", instance="a", group="slow", topic="t", partition="0"}', values: 0+60x90 0+0x30}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="slow", topic="t", partition="0"}', values: 0+5x90 9000+0x30}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="slow", topic="t", partition="0"}', values: 0+5x90 0+0x30}
      - {series: 'strandline_share_oldest_unfinished_seconds{job="strandline", instance="a", group="backlog", topic="t", partition="0"}', values: 86400+60x120}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="backlog", topic="t", partition="0"}', values: 0+50x120}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="backlog", topic="t", partition="0"}', values: 9000-50x120}
      - {series: 'strandline_share_oldest_unfinished_seconds{job="strandline", instance="a", group="busy", topic="t", partition="0"}', values: 5+0x120}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="busy", topic="t", partition="0"}', values: 0+50x120}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="busy", topic="t", partition="0"}', values: 20+0x120}
    alert_rule_test:
      - {alertname: StrandlineQueueNotDraining, eval_time: 25m, exp_alerts: []}
      - alertname: StrandlineQueueNotDraining
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, group: pinned, topic: t}
            exp_annotations:
              summary: "Share group pinned does not drain t, and its oldest unfinished record is over 15 minutes old."
              remedy: "Run `strandline group describe GROUP`, and see `Watching a queue` in docs/queues.md."
          - exp_labels: {severity: warning, job: strandline, group: slow, topic: t}
            exp_annotations:
              summary: "Share group slow does not drain t, and its oldest unfinished record is over 15 minutes old."
              remedy: "Run `strandline group describe GROUP`, and see `Watching a queue` in docs/queues.md."
      - {alertname: StrandlineQueueNotDraining, eval_time: 100m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_share_dead_letters_waiting{job="strandline", instance="a", group="stuck", topic="t", partition="0"}', values: 0+0x20 3+0x40 0+0x20}
      - {series: 'strandline_share_dead_letters_waiting{job="strandline", instance="a", group="brief", topic="t", partition="0"}', values: 0+0x35 3+0x5 0+0x40}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="stuck", topic="t", partition="0"}', values: 7+0x80}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="stuck", topic="t", partition="0"}', values: 0+5x80}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="stuck"}', values: 1+0x80}
    alert_rule_test:
      - {alertname: StrandlineDeadLettersStuck, eval_time: 25m, exp_alerts: []}
      - alertname: StrandlineDeadLettersStuck
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, group: stuck, topic: t}
            exp_annotations:
              summary: "Share group stuck cannot write its dead letters for t."
              remedy: "Mend the cause that `strandline group describe GROUP` shows; the records wait until then."
      - {alertname: StrandlineGroupStalled, eval_time: 40m, exp_alerts: []}
      - {alertname: StrandlineDeadLettersStuck, eval_time: 70m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_share_dropped_records_total{job="strandline", instance="a", group="again", topic="t", partition="0"}', values: 2+0x50 3+0x50}
      - {series: 'strandline_share_dropped_records_total{job="strandline", instance="a", group="young", topic="t", partition="0"}', values: _x50 1+0x50}
      - {series: 'strandline_share_dropped_records_total{job="strandline", instance="a", group="sound", topic="t", partition="0"}', values: 0+0x100}
      - {series: 'strandline_share_dropped_records_total{job="strandline", instance="a", group="moved", topic="t", partition="0"}', values: 2+0x50}
      - {series: 'strandline_share_dropped_records_total{job="strandline", instance="b", group="moved", topic="t", partition="0"}', values: _x50 2+0x50}
    alert_rule_test:
      - {alertname: StrandlineQueueDroppedRecords, eval_time: 45m, exp_alerts: []}
      - alertname: StrandlineQueueDroppedRecords
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, group: again, topic: t}
            exp_annotations:
              summary: "Share group again has dropped records of t that were rejected or had no attempt left."
              remedy: "Read the logs of its workers. Run `strandline topic create dlq.NAME --config errors.deadletterqueue.group.enable=true` and `strandline group alter GROUP --config errors.deadletterqueue.topic.name=dlq.NAME`; see docs/queues.md."
          - exp_labels: {severity: warning, job: strandline, group: young, topic: t}
            exp_annotations:
              summary: "Share group young has dropped records of t that were rejected or had no attempt left."
              remedy: "Read the logs of its workers. Run `strandline topic create dlq.NAME --config errors.deadletterqueue.group.enable=true` and `strandline group alter GROUP --config errors.deadletterqueue.topic.name=dlq.NAME`; see docs/queues.md."
      - {alertname: StrandlineQueueDroppedRecords, eval_time: 95m, exp_alerts: []}

  - interval: 1m
    input_series:
      # It changes its coordinator, loses its members, and then gets one record.
      - {series: 'strandline_group_active{job="strandline", instance="a", group="lost"}', values: 1+0x30 stale}
      - {series: 'strandline_group_active{job="strandline", instance="b", group="lost"}', values: _x32 1+0x38 0+0x100}
      - {series: 'strandline_group_lag{job="strandline", instance="b", group="lost", topic="t", partition="0"}', values: _x32 0+0x48 1+0x90}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="brief"}', values: 1+0x40 0+0x160}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="brief", topic="t", partition="0"}', values: 0+1x200}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="periodic"}', values: 1+0x35 0+0x20 1+0x35 0+0x110}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="periodic", topic="t", partition="0"}', values: 0+1x200}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="idle"}', values: 1+0x70 0+0x130}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="idle", topic="t", partition="0"}', values: 1+0x200}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="back"}', values: 1+0x70 0+0x5 1+0x125}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="back", topic="t", partition="0"}', values: 0+1x200}
      - {series: 'strandline_group_active{job="strandline", instance="a", group="assigns"}', values: 1+0x70 0+0x130}
      - {series: 'strandline_group_lag{job="strandline", instance="a", group="assigns", topic="t", partition="0"}', values: 0+1x200}
      - {series: 'strandline_group_committed_offset{job="strandline", instance="a", group="assigns", topic="t", partition="0"}', values: 0+9x200}
    alert_rule_test:
      - {alertname: StrandlineGroupAbandoned, eval_time: 85m, exp_alerts: []}
      - alertname: StrandlineGroupAbandoned
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, group: lost, topic: t}
            exp_annotations:
              summary: "Group lost has lost all its members and falls behind on t."
              remedy: "Start its consumers; `strandline group describe` shows how far behind they are. If the group is no longer needed, run `strandline group delete`."

  - interval: 1m
    input_series:
      - {series: 'strandline_group_rebalances_total{job="strandline", instance="a", type="classic"}', values: 0+4x60 250+10x59 840+0x79}
    alert_rule_test:
      - {alertname: StrandlineGroupsRebalancing, eval_time: 90m, exp_alerts: []}
      - alertname: StrandlineGroupsRebalancing
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline}
            exp_annotations:
              summary: "Consumer groups rebalance more than five times a minute."
              remedy: "Run `strandline group list --rebalanced`, and then `strandline group describe` for its first group. Read the log of the client that it names, which may crash or exceed max.poll.interval.ms."
      - {alertname: StrandlineGroupsRebalancing, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_limit_hits_total{job="strandline", instance="a", limit="metrics.partition.series.max"}', values: 0+0x60 4+4x59 240+0x79}
    alert_rule_test:
      - {alertname: StrandlineLagIncomplete, eval_time: 75m, exp_alerts: []}
      - alertname: StrandlineLagIncomplete
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "a reports the lag of only some of its groups."
              remedy: "Raise metrics.partition.series.max and restart the broker, or delete groups that are no longer used."
      - {alertname: StrandlineLagIncomplete, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_tls_certificate_expiry_timestamp_seconds{job="strandline", instance="a", listener="SSL", store="key"}', values: 9000000+0x60 600000+0x59 9000000+0x79}
    alert_rule_test:
      - {alertname: StrandlineCertificateExpiring, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineCertificateExpiring
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a, listener: SSL, store: key}
            exp_annotations:
              summary: "The key store of listener SSL on a expires within 14 days."
              remedy: "Replace the file with a renewed one. The node reloads it without a restart."
      - {alertname: StrandlineCertificateExpiring, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_clock_skew_seconds{job="strandline", instance="a"}', values: 0+0x60 -86400+0x59 0+0x79}
      - {series: 'strandline_clock_skew_seconds{job="strandline", instance="b"}', values: 0+0x60 301+0x59 0+0x79}
      - {series: 'strandline_clock_skew_seconds{job="strandline", instance="c"}', values: 299+0x200}
    alert_rule_test:
      - {alertname: StrandlineClockWrong, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineClockWrong
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a}
            exp_annotations:
              summary: "The clock of a is over five minutes from the other nodes'."
              remedy: "Synchronise it, for example with NTP; `strandline cluster status` says how far it is off. With fewer than three nodes or release 0.11, a broker that is an hour behind refuses writes."
          - exp_labels: {severity: warning, job: strandline, instance: b}
            exp_annotations:
              summary: "The clock of b is over five minutes from the other nodes'."
              remedy: "Synchronise it, for example with NTP; `strandline cluster status` says how far it is off. With fewer than three nodes or release 0.11, a broker that is an hour behind refuses writes."
      - {alertname: StrandlineClockWrong, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_tls_reload_failing{job="strandline", instance="a", listener="SSL"}', values: 0+0x60 1+0x59 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineCertificateRefused, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineCertificateRefused
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, instance: a, listener: SSL}
            exp_annotations:
              summary: "a refuses the changed key or trust store of listener SSL and keeps the old one."
              remedy: "The server log names the cause. Correct the file before the node restarts."
      - {alertname: StrandlineCertificateRefused, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_table_stopped{job="strandline-table", topic="orders"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_table_stopped{job="strandline-table", topic="clicks"}', values: 0+0x200}
    alert_rule_test:
      - {alertname: StrandlineTableStopped, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineTableStopped
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline-table, topic: orders}
            exp_annotations:
              summary: "The table of orders has stopped."
              remedy: "The writer's log names the cause and the remedy."
      - {alertname: StrandlineTableStopped, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'up{job="strandline-table", instance="a"}', values: 1+0x60 0+0x57 1 0 1+0x79}
      - {series: 'up{job="other", instance="a"}', values: 0+0x200}
    alert_rule_test:
      - {alertname: StrandlineTableWriterDown, eval_time: 60m, exp_alerts: []}
      - {alertname: StrandlineNodeDown, eval_time: 100m, exp_alerts: []}
      - alertname: StrandlineTableWriterDown
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline-table, instance: a}
            exp_annotations:
              summary: "The table writer at a is down, so its tables get no rows."
              remedy: "The writer exits once its last table has stopped. `journalctl -u strandline-table` names the cause and the remedy."
      - {alertname: StrandlineTableWriterDown, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'up{job="strandline-table", writer="prod/lake", instance="a"}', values: 1+0x60 stale}
      - {series: 'up{job="strandline-table", writer="prod/lake", instance="b"}', values: _x121 1+0x79}
      # A writer whose pod is replaced, and one without the label that is removed.
      - {series: 'up{job="strandline-table", writer="test/lake", instance="c"}', values: 1+0x60 stale}
      - {series: 'up{job="strandline-table", writer="test/lake", instance="d"}', values: _x64 1+0x136}
      - {series: 'up{job="strandline-table", instance="e"}', values: 1+0x60 stale}
    alert_rule_test:
      - {alertname: StrandlineTableWriterMissing, eval_time: 63m, exp_alerts: []}
      - alertname: StrandlineTableWriterMissing
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline-table, writer: prod/lake}
            exp_annotations:
              summary: "The table writer prod/lake has no running pod, so its tables get no rows."
              remedy: "See why with `kubectl describe` on that Deployment and its pod. For a writer that you removed, silence this alert for a day."
      - {alertname: StrandlineTableWriterMissing, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_table_bad_records_total{job="strandline-table", topic="orders"}', values: 0+0x100 3+0x99}
      - {series: 'strandline_table_bad_records_total{job="strandline-table", topic="users"}', values: _x100 3+0x100}
      - {series: 'strandline_table_bad_records_total{job="strandline-table", topic="clicks"}', values: 0+0x200}
    alert_rule_test:
      - {alertname: StrandlineTableBadRecords, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineTableBadRecords
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline-table, topic: orders}
            exp_annotations:
              summary: "The table of orders has new rows that lack values."
              remedy: "Query the rows whose column `_error` is not null. It names the field and the cause."
          - exp_labels: {severity: warning, job: strandline-table, topic: users}
            exp_annotations:
              summary: "The table of users has new rows that lack values."
              remedy: "Query the rows whose column `_error` is not null. It names the field and the cause."
      - {alertname: StrandlineTableBadRecords, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_table_waiting_seconds{job="strandline-table", topic="orders"}', values: 0+0x60 60+60x59 0+0x79}
      - {series: 'strandline_table_waiting_seconds{job="strandline-table", topic="clicks"}', values: 300+0x200}
    alert_rule_test:
      - {alertname: StrandlineTableWaiting, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineTableWaiting
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline-table, topic: orders}
            exp_annotations:
              summary: "The table of orders has waited for more than ten minutes."
              remedy: "The writer's log names the cluster, registry, store or catalog that fails. Mend it before retention deletes records that the table lacks."
      - {alertname: StrandlineTableWaiting, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_mirror_topics{job="strandline", instance="a", mirror="old", state="stopped"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_mirror_topics{job="strandline", instance="a", mirror="other", state="active"}', values: 9+0x200}
    alert_rule_test:
      - {alertname: StrandlineMirrorStopped, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineMirrorStopped
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: critical, job: strandline, mirror: old}
            exp_annotations:
              summary: "Mirror old has stopped copying a topic."
              remedy: "Run `strandline mirror status` for the topic and the cause. Delete the copy to start again with what the source still has, or keep it with `strandline mirror failover NAME --topic TOPIC --execute`."
      - {alertname: StrandlineMirrorStopped, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_mirror_lag_seconds{job="strandline", instance="a", mirror="old"}', values: 0+0x60 60+60x59 0+0x79}
      - {series: 'strandline_mirror_lag_seconds{job="strandline", instance="a", mirror="other"}', values: 200+0x200}
    alert_rule_test:
      - {alertname: StrandlineMirrorLagging, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineMirrorLagging
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, mirror: old}
            exp_annotations:
              summary: "Mirror old is more than five minutes behind its source."
              remedy: "That is normal during the first copy. Otherwise `strandline mirror status` says why topics wait; also check the mirror's --rate and the link to the source."
      - {alertname: StrandlineMirrorLagging, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_mirror_problems{job="strandline", instance="a", mirror="old"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_mirror_problems{job="strandline", instance="a", mirror="other"}', values: 0+0x115 1+0x5 0+0x79}
    alert_rule_test:
      - {alertname: StrandlineMirrorIncomplete, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineMirrorIncomplete
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, mirror: old}
            exp_annotations:
              summary: "Mirror old cannot copy some topics, group offsets, ACLs or schemas."
              remedy: "Run `strandline mirror status` to see each problem. Mend it, or leave the topic out with `strandline mirror alter NAME --exclude REGEXP`."
      - {alertname: StrandlineMirrorIncomplete, eval_time: 160m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_mirror_topics{job="strandline", instance="a", mirror="old", state="detached"}', values: 0+0x60 1+0x59 0+0x79}
      - {series: 'strandline_mirror_topics{job="strandline", instance="a", mirror="other", state="active"}', values: 9+0x200}
    alert_rule_test:
      - {alertname: StrandlineMirrorDetached, eval_time: 60m, exp_alerts: []}
      - alertname: StrandlineMirrorDetached
        eval_time: 120m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, mirror: old}
            exp_annotations:
              summary: "Mirror old no longer exists, but its topics are still read-only."
              remedy: "Continue with `strandline mirror create NAME --source HOST:PORT` and the same name, make the topics writable with `strandline mirror failover NAME --execute`, or delete them."
      - {alertname: StrandlineMirrorDetached, eval_time: 160m, exp_alerts: []}

  # The archive is down for 30 hours, and has a second gap in its first sample afterwards.
  - interval: 5m
    input_series:
      - {series: 'strandline_mirror_gap_offsets{job="strandline", instance="a", mirror="old"}', values: 7+0x311 _x360 107+0x330}
      - {series: 'strandline_mirror_gap_offsets{job="strandline", instance="a", mirror="other"}', values: 0+0x1002}
    alert_rule_test:
      - {alertname: StrandlineMirrorHasNewGap, eval_time: 25h, exp_alerts: []}
      - alertname: StrandlineMirrorHasNewGap
        eval_time: 57h
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, mirror: old}
            exp_annotations:
              summary: "The source of mirror old has deleted records before they were copied."
              remedy: "Run `strandline mirror status` to see each gap. Those records cannot be copied any more. Let the source keep records for longer than an outage of the mirror may last. This alert ends after a day."
      - {alertname: StrandlineMirrorHasNewGap, eval_time: 81h, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'strandline_attached_waiting_partitions{job="strandline", instance="a", reason="deleted"}', values: _x60 2+0x59 stale}
      - {series: 'strandline_attached_waiting_partitions{job="strandline", instance="a", reason="store"}', values: _x50 9+0x9 stale}
    alert_rule_test:
      - {alertname: StrandlineAttachmentWaiting, eval_time: 59m, exp_alerts: []}
      - alertname: StrandlineAttachmentWaiting
        eval_time: 110m
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline, reason: deleted}
            exp_annotations:
              summary: "Attached partitions do not follow their source, for the reason \"deleted\"."
              remedy: "Run `strandline tier status` for the topics and the cause. Mend it, or delete the attached topic."
      - {alertname: StrandlineAttachmentWaiting, eval_time: 160m, exp_alerts: []}
