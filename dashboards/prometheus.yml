# An example for a cluster of three nodes.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: mpreg
    # For nodes that ask for a token:
    # authorization: {credentials_file: /etc/prometheus/mpreg.token}
    # For nodes with TLS. Omit server_name if their certificates are valid for the targets below.
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/ca.pem, server_name: mpreg.default.svc}
    # For nodes that ask for a client certificate, add cert_file and key_file to tls_config.
    static_configs:
      - targets: ["10.0.0.1:6747", "10.0.0.2:6747", "10.0.0.3:6747"]
