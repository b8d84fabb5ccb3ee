# promtool test rules restart_test.yml
#
# Three nodes under load restart in turn: a at 5m, b at 8m and c at 11m. Each drains for 30 s, is down for
# a minute, and needs another minute to become ready. Node b is the only provider of "solo". Node c is killed
# at its drain timeout, so the others list it as dead for 10 minutes.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: no alert fires during a rolling restart
    interval: 30s
    input_series:
      # Node a
      - {series: 'up{job="mpreg", instance="a"}', values: 1x10 0x1 1x57}
      - {series: 'mpreg_ready{job="mpreg", instance="a"}', values: 1x9 0 stale _ 0x1 1x55}
      - {series: 'mpreg_members{job="mpreg", instance="a", state="alive"}', values: 3x9 2 stale _ 1 3x1 2x2 3x2 2x2 3x45}
      - {series: 'mpreg_members{job="mpreg", instance="a", state="dead"}', values: 0x10 stale _ 0x9 1x19 0x27}
      - {series: 'mpreg_members_restarted{job="mpreg", instance="a"}', values: 0x10 stale _ 0x11 1x17 0x27}
      - {series: 'mpreg_retry_budget{job="mpreg", instance="a"}', values: 100x10 stale _ 100x9 0 100x46}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="ok"}', values: 100+100x10 stale _ 0x1 100+100x55}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="unavailable"}', values: 0x9 20 stale _ 0x57}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="0.01"}', values: 100+100x10 stale _ 0x2 100+100x54}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="1"}', values: 100+100x10 stale _ 0x1 100+100x55}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="a", function="f", role="local", le="+Inf"}', values: 100+100x10 stale _ 0x1 100+100x55}
      - {series: 'mpreg_refusals_total{job="mpreg", instance="a", limit="draining"}', values: 0x9 200 stale _ 0x57}
      - {series: 'mpreg_missing_shards_total{job="mpreg", instance="a"}', values: 0x10 stale _ 0x57}
      - {series: 'mpreg_certificate_expiry_timestamp_seconds{job="mpreg", instance="a", certificate="node"}', values: 31536000x10 stale _ 31536000x57}
      - {series: 'mpreg_lost_providers{job="mpreg", instance="a", function="solo", reason="left"}', values: _x16 1x4 stale}
      - {series: 'mpreg_lost_providers{job="mpreg", instance="a", function="idle", reason="died"}', values: _x23 1x3 stale}
      - {series: 'mpreg_call_errors_total{job="mpreg", instance="a", function="solo", kind="unroutable"}', values: 0x10 stale _ 0x2 50+50x4 250x49}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="solo", role="forwarded", outcome="ok"}', values: 50+50x10 stale _ 50 100 150x5 200+50x49}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="solo", role="local", outcome="not_found"}', values: 0x10 stale _ 0x2 50+50x4 250x49}
      - {series: 'mpreg_info{job="mpreg", instance="a", node_id="1"}', values: 1x10 stale}
      - {series: 'mpreg_info{job="mpreg", instance="a", node_id="2"}', values: _x13 1x57}
      - {series: 'mpreg_member_recent_crashes{job="mpreg", instance="a", member="c"}', values: _x23 1x19 stale}
      - {series: 'mpreg_worker_recent_crashes{job="mpreg", instance="a", command="python3 w.py", slot="0"}', values: 0x10 stale _ 0x57}
      - {series: 'mpreg_certificate_due_timestamp_seconds{job="mpreg", instance="a", certificate="node"}', values: 30326400x10 stale _ 30326400x57}
      - {series: 'mpreg_worker_crashes_total{job="mpreg", instance="a", command="python3 w.py", slot="0"}', values: 0x10 stale _ 0x57}
      - {series: 'mpreg_worker_running{job="mpreg", instance="a", command="python3 w.py", slot="0"}', values: 1x10 stale _ 0x1 1x55}
      - {series: 'mpreg_symptoms{job="mpreg", instance="a", kind="down", subject="ws://b"}', values: _x17 1x2 stale}
      - {series: 'mpreg_function_locs_hash{job="mpreg", instance="a", function="solo"}', values: 7x10 stale _ 7x57}
      # Node b
      - {series: 'up{job="mpreg", instance="b"}', values: 1x16 0x1 1x51}
      - {series: 'mpreg_ready{job="mpreg", instance="b"}', values: 1x15 0 stale _ 0x1 1x49}
      - {series: 'mpreg_members{job="mpreg", instance="b", state="alive"}', values: 3x10 2x1 3x2 2 stale _ 1 3x2 2x1 3x45}
      - {series: 'mpreg_members{job="mpreg", instance="b", state="dead"}', values: 0x16 stale _ 0x3 1x19 0x27}
      - {series: 'mpreg_retry_budget{job="mpreg", instance="b"}', values: 100x16 stale _ 100x3 0 100x46}
      - {series: 'mpreg_calls_total{job="mpreg", instance="b", function="f", role="local", outcome="ok"}', values: 100+100x16 stale _ 0x1 100+100x49}
      - {series: 'mpreg_calls_total{job="mpreg", instance="b", function="f", role="local", outcome="unavailable"}', values: 0x15 20 stale _ 0x51}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="local", le="0.01"}', values: 100+100x16 stale _ 0x2 100+100x48}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="local", le="1"}', values: 100+100x16 stale _ 0x1 100+100x49}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="b", function="f", role="local", le="+Inf"}', values: 100+100x16 stale _ 0x1 100+100x49}
      - {series: 'mpreg_refusals_total{job="mpreg", instance="b", limit="draining"}', values: 0x15 200 stale _ 0x51}
      - {series: 'mpreg_missing_shards_total{job="mpreg", instance="b"}', values: 0x16 stale _ 0x51}
      - {series: 'mpreg_certificate_expiry_timestamp_seconds{job="mpreg", instance="b", certificate="node"}', values: 31536000x16 stale _ 31536000x51}
      - {series: 'mpreg_call_errors_total{job="mpreg", instance="b", function="unknown", kind="unroutable"}', values: 0x16 stale _ 0 10x50}
      # Node c
      - {series: 'up{job="mpreg", instance="c"}', values: 1x22 0x1 1x45}
      - {series: 'mpreg_ready{job="mpreg", instance="c"}', values: 1x21 0 stale _ 0x1 1x43}
      - {series: 'mpreg_members{job="mpreg", instance="c", state="alive"}', values: 3x10 2x1 3x3 2x1 3x2 2 stale _ 1 3x44}
      - {series: 'mpreg_retry_budget{job="mpreg", instance="c"}', values: 100x22 stale _ 100x45}
      - {series: 'mpreg_calls_total{job="mpreg", instance="c", function="f", role="local", outcome="ok"}', values: 100+100x22 stale _ 0x1 100+100x43}
      - {series: 'mpreg_calls_total{job="mpreg", instance="c", function="f", role="local", outcome="unavailable"}', values: 0x21 20 stale _ 0x45}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="c", function="f", role="local", le="0.01"}', values: 100+100x22 stale _ 0x2 100+100x42}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="c", function="f", role="local", le="1"}', values: 100+100x22 stale _ 0x1 100+100x43}
      - {series: 'mpreg_call_duration_seconds_bucket{job="mpreg", instance="c", function="f", role="local", le="+Inf"}', values: 100+100x22 stale _ 0x1 100+100x43}
      - {series: 'mpreg_refusals_total{job="mpreg", instance="c", limit="draining"}', values: 0x21 200 stale _ 0x45}
      - {series: 'mpreg_missing_shards_total{job="mpreg", instance="c"}', values: 0x22 stale _ 0x45}
      - {series: 'mpreg_certificate_expiry_timestamp_seconds{job="mpreg", instance="c", certificate="node"}', values: 31536000x22 stale _ 31536000x45}
      - {series: 'mpreg_ignoring_calls{job="mpreg", instance="c", function="f"}', values: _x22 2 stale}
      - {series: 'mpreg_running_calls{job="mpreg", instance="c", function="f"}', values: _x22 2 stale}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[1h])
        eval_time: 35m
        exp_samples: []
      # The restart is visible to the rules.
      - expr: count(count_over_time(ALERTS{alertname="MpregNodeNotReady", alertstate="pending"}[1h]))
        eval_time: 35m
        exp_samples: [{labels: "{}", value: 3}]
