# Used by compose.yaml. See dashboards/prometheus.yml for scraping nodes with a token or TLS.
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: mpreg
    static_configs:
      - targets: ["a:6747", "b:6747", "c:6747"]
