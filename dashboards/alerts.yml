# Alerts for mpreg nodes. To monitor several clusters, add a label such as "cluster" to the scrape
# configuration and to the "by" lists.
groups:
  - name: mpreg
    rules:
      - alert: MpregNodeNotReady
        expr: mpreg_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: The node has not joined its cluster, or is taking long to drain. /readyz reports which.

      - alert: MpregMemberLost
        expr: max by (job) (mpreg_members{state=~"suspect|dead"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} node(s) of {{ $labels.job }} stopped responding"
          description: A node has crashed, hangs or is partitioned. "mpreg peers" lists the nodes and their states.

      - alert: MpregClusterDivided
        expr: max by (job) (mpreg_members{state="alive"}) != min by (job) (mpreg_members{state="alive"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Nodes of {{ $labels.job }} disagree about the member list
          description: Some nodes cannot reach each other. Compare "mpreg peers" on two of them.

      - alert: MpregCallsFail
        expr: |
          sum by (job, function) (rate(mpreg_calls_total{role=~"local|forwarded", outcome=~"internal|unavailable|resource_exhausted|deadline_exceeded"}[5m]))
            / sum by (job, function) (rate(mpreg_calls_total{role=~"local|forwarded"}[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.function }} fail"
          description: The dashboard's row "Which function, which node" shows where.

      - record: mpreg:call_duration_seconds:median5m
        expr: |
          histogram_quantile(0.5, sum by (le, job, function, instance)
            (rate(mpreg_call_duration_seconds_bucket{role=~"local|remote"}[5m])))

      # The load balancer avoids a node after one slow call, so the median there may come from that call
      # alone. The last condition ignores a node with fewer than 10 calls.
      - alert: MpregFunctionSlowOnOneNode
        expr: |
          mpreg:call_duration_seconds:median5m > 0.05
            and mpreg:call_duration_seconds:median5m > on (job, function) group_left
            4 * min by (job, function) (mpreg:call_duration_seconds:median5m)
            and sum by (job, function, instance)
              (increase(mpreg_call_duration_seconds_bucket{role=~"local|remote", le="+Inf"}[5m])) >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.function }} is slow on {{ $labels.instance }} but not on other nodes"
          description: Half of its calls there take {{ $value | humanizeDuration }} or more.

      - alert: MpregNodeFull
        expr: sum by (job, instance, limit) (rate(mpreg_refusals_total{limit=~"in_flight.*|max_concurrent|links"}[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is rejecting requests: {{ $labels.limit }}"
          description: Add nodes, or raise the limit if the node has memory to spare.

      - alert: MpregRetriesSpent
        expr: mpreg_retry_budget < 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has exhausted its retry budget"
          description: More than 10% of the calls need a retry, so failures now reach the callers.

      # There is no "for", because a single incomplete answer matters.
      - alert: MpregShardsMissing
        expr: sum by (job) (increase(mpreg_missing_shards_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Fan-outs in {{ $labels.job }} are missing shards
          description: A shard's last provider has died, or a pattern matches no shard. "mpreg peers" lists the dead nodes.

      - alert: MpregContextIgnored
        expr: sum by (job, instance, function) (mpreg_ignoring_calls) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.function }} keeps running on {{ $labels.instance }} after cancellation"
          description: The function ignores its context. Such calls hold concurrency slots and memory, and delay a drain.
