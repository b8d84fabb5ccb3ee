# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: a node that is not ready for two minutes
    interval: 30s
    input_series:
      - {series: 'mpreg_ready{job="mpreg", instance="a"}', values: 1x60}
      - {series: 'mpreg_ready{job="mpreg", instance="b"}', values: 1x9 0x50}
    alert_rule_test:
      - {eval_time: 6m, alertname: MpregNodeNotReady}
      - eval_time: 8m
        alertname: MpregNodeNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: mpreg, instance: b}
            exp_annotations:
              summary: b is not ready
              description: The node has not joined its cluster, or is taking long to drain. /readyz reports which.

  - name: a member that crashed, and nodes that disagree about it
    interval: 30s
    input_series:
      - {series: 'mpreg_members{job="mpreg", instance="a", state="alive"}', values: 3x9 2x50}
      - {series: 'mpreg_members{job="mpreg", instance="a", state="dead"}', values: 0x9 1x50}
      - {series: 'mpreg_members{job="mpreg", instance="b", state="alive"}', values: 3x60}
      - {series: 'mpreg_members{job="mpreg", instance="b", state="dead"}', values: 0x60}
    alert_rule_test:
      - {eval_time: 4m, alertname: MpregMemberLost}
      - {eval_time: 4m, alertname: MpregClusterDivided}
      - eval_time: 8m
        alertname: MpregMemberLost
        exp_alerts:
          - exp_labels: {severity: warning, job: mpreg}
            exp_annotations:
              summary: 1 node(s) of mpreg stopped responding
              description: A node has crashed, hangs or is partitioned. "mpreg peers" lists the nodes and their states.
      - eval_time: 8m
        alertname: MpregClusterDivided
        exp_alerts:
          - exp_labels: {severity: critical, job: mpreg}
            exp_annotations:
              summary: Nodes of mpreg disagree about the member list
              description: Some nodes cannot reach each other. Compare "mpreg peers" on two of them.

  - name: one call in ten of one function fails
    interval: 30s
    input_series:
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="ok"}', values: 0+270x60}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="internal"}', values: 0+30x60}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="g", role="local", outcome="ok"}', values: 0+270x60}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="g", role="local", outcome="not_found"}', values: 0+30x60}
    alert_rule_test:
      - eval_time: 15m
        alertname: MpregCallsFail
        exp_alerts:
          - exp_labels: {severity: critical, job: mpreg, function: f}
            exp_annotations:
              summary: 10% of the calls to f fail
              description: The dashboard's row "Which function, which node" shows where.

  - name: a function that takes ten times as long on one node, and one that is slow everywhere
    interval: 30s
    input_series:
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="0.1"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="1"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="+Inf"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="remote", le="0.1"}', values: 0+0x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="remote", le="1"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="remote", le="+Inf"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="g", role="local", le="0.1"}', values: 0+0x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="g", role="local", le="1"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="g", role="local", le="+Inf"}', values: 0+100x60}
    alert_rule_test:
      - eval_time: 15m
        alertname: MpregFunctionSlowOnOneNode
        exp_alerts:
          - exp_labels: {severity: warning, job: mpreg, instance: b, function: f}
            exp_annotations:
              summary: f is slow on b but not on other nodes
              description: Half of its calls there take 550ms or more.

  - name: a node with a few calls, all slow, does not alert
    interval: 30s
    input_series:
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="0.1"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="1"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="+Inf"}', values: 0+100x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="remote", le="0.1"}', values: 0+0x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="remote", le="1"}', values: 0+0.5x60}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="remote", le="+Inf"}', values: 0+0.5x60}
    alert_rule_test:
      - {eval_time: 15m, alertname: MpregFunctionSlowOnOneNode}

  - name: a node that is full, and one that drains
    interval: 30s
    input_series:
      - {series: 'mpreg_refusals_total{job="mpreg", instance="a", limit="in_flight"}', values: 0+60x60}
      - {series: 'mpreg_refusals_total{job="mpreg", instance="b", limit="draining"}', values: 0+60x60}
    alert_rule_test:
      - eval_time: 15m
        alertname: MpregNodeFull
        exp_alerts:
          - exp_labels: {severity: warning, job: mpreg, instance: a, limit: in_flight}
            exp_annotations:
              summary: "a is rejecting requests: in_flight"
              description: Add nodes, or raise the limit if the node has memory to spare.

  - name: a node that has spent its retries
    interval: 30s
    input_series:
      - {series: 'mpreg_retry_budget{job="mpreg", instance="a"}', values: 10x9 0x50}
      - {series: 'mpreg_retry_budget{job="mpreg", instance="b"}', values: 10x60}
    alert_rule_test:
      - eval_time: 8m
        alertname: MpregRetriesSpent
        exp_alerts:
          - exp_labels: {severity: warning, job: mpreg, instance: a}
            exp_annotations:
              summary: a has exhausted its retry budget
              description: More than 10% of the calls need a retry, so failures now reach the callers.

  - name: one fan-out that misses shards, and a restart that resets the counter
    interval: 30s
    input_series:
      - {series: 'mpreg_missing_shards_total{job="mpreg", instance="a"}', values: 0x9 3x50}
      - {series: 'mpreg_missing_shards_total{job="mpreg", instance="b"}', values: 5x3 0x56}
    alert_rule_test:
      - {eval_time: 4m, alertname: MpregShardsMissing}
      - eval_time: 6m
        alertname: MpregShardsMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: mpreg}
            exp_annotations:
              summary: Fan-outs in mpreg are missing shards
              description: A shard's last provider has died, or a pattern matches no shard. "mpreg peers" lists the dead nodes.
      - {eval_time: 16m, alertname: MpregShardsMissing}

  - name: a function that does not watch its context
    interval: 30s
    input_series:
      - {series: 'mpreg_ignoring_calls{job="mpreg", instance="a", function="f"}', values: 0x9 2x50}
    alert_rule_test:
      - {eval_time: 10m, alertname: MpregContextIgnored}
      - eval_time: 16m
        alertname: MpregContextIgnored
        exp_alerts:
          - exp_labels: {severity: warning, job: mpreg, instance: a, function: f}
            exp_annotations:
              summary: f keeps running on a after cancellation
              description: The function ignores its context. Such calls hold concurrency slots and memory, and delay a drain.
