# Used by compose.yaml, whose nodes have open metrics and no TLS.
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: mpreg
    # For nodes with a token and TLS. Omit server_name if their certificates are valid for the targets below.
    # authorization: {credentials_file: /etc/prometheus/mpreg.token}
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/ca.pem, server_name: mpreg.default.svc}
    static_configs:
      - targets: ["a:6747", "b:6747", "c:6747"]
