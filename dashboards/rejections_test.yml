# promtool test rules rejections_test.yml
#
# A request that a node rejects on arrival is in mpreg_call_errors_total, but not in mpreg_calls_total.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: rejections and failures that are critical only together
    interval: 1m
    input_series:
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="ok"}', values: 0+70x20}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="failed"}', values: 0+15x20}
      - {series: 'mpreg_call_errors_total{job="mpreg", instance="a", function="f", kind="failed"}', values: 0+15x20}
      - {series: 'mpreg_call_errors_total{job="mpreg", instance="a", function="f", kind="rejected"}', values: 0+15x20}
    alert_rule_test:
      - eval_time: 20m
        alertname: MpregFunctionFails
        exp_alerts:
          - exp_labels: {job: mpreg, function: f, severity: critical}
            exp_annotations:
              summary: 30% of the calls to f end with an error
              description: '"mpreg top" and the web UI show the recent errors.'

  - name: rejections are a share of all calls, including those with expected errors
    interval: 1m
    input_series:
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="ok"}', values: 0+400x20}
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="not_found"}', values: 0+505x20}
      - {series: 'mpreg_call_errors_total{job="mpreg", instance="a", function="f", kind="failed"}', values: 0+505x20}
      - {series: 'mpreg_call_errors_total{job="mpreg", instance="a", function="f", kind="rejected"}', values: 0+95x20}
    promql_expr_test: [{expr: ALERTS, eval_time: 20m, exp_samples: []}]

  - name: traffic has not stopped if all of it is rejected
    interval: 1m
    input_series:
      - {series: 'mpreg_calls_total{job="mpreg", instance="a", function="f", role="local", outcome="ok"}', values: 0+300x70 21000x30}
      - {series: 'mpreg_call_errors_total{job="mpreg", instance="a", function="f", kind="rejected"}', values: 0x70 300+300x30}
    alert_rule_test:
      - {eval_time: 100m, alertname: MpregTrafficStopped}
