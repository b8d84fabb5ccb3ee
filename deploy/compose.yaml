# Three nodes on one machine, with Prometheus and Grafana. Build the image, then run in this directory:
#
#   mpreg token cluster.token && chmod 640 cluster.token && sudo chgrp 65534 cluster.token
#   docker compose up
#   mpreg call --url ws://localhost:6747 --token-file cluster.token echo hi
#
# Grafana is at http://localhost:3000. It has no authentication and the nodes have no TLS, so
# the ports are bound to 127.0.0.1.
name: mpreg

secrets:
  token: {file: ./cluster.token}

x-node: &node
  image: mpreg
  restart: unless-stopped
  stop_grace_period: 45s # longer than MPREG_LAME_DUCK plus MPREG_DRAIN_TIMEOUT (30 s)
  tmpfs: /tmp # for large intermediate results
  secrets: [token]
  command: [serve, --open-metrics, --log-format=json]

x-environment: &environment
  MPREG_CLUSTER_ID: mpreg-compose # give each cluster its own
  MPREG_PEERS: ws://a:6747,ws://b:6747,ws://c:6747
  MPREG_TOKEN_FILE: /run/secrets/token
  MPREG_STRICT_SECURITY: "true"
  MPREG_LAME_DUCK: 5s
  MPREG_MAX_LEASE_BYTES: 512MiB # limits /tmp, which is held in memory

services:
  a:
    <<: *node
    environment:
      <<: *environment
      MPREG_NAME: a
      MPREG_ADVERTISED_URLS: ws://a:6747
    ports: ["127.0.0.1:6747:6747"]
  b:
    <<: *node
    environment:
      <<: *environment
      MPREG_NAME: b
      MPREG_ADVERTISED_URLS: ws://b:6747
    ports: ["127.0.0.1:6748:6747"]
  c:
    <<: *node
    environment:
      <<: *environment
      MPREG_NAME: c
      MPREG_ADVERTISED_URLS: ws://c:6747
    ports: ["127.0.0.1:6749:6747"]

  prometheus:
    image: prom/prometheus
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../dashboards/alerts.yml:/etc/prometheus/alerts.yml:ro
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: grafana/grafana
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Admin
    volumes:
      - ./grafana/datasource.yaml:/etc/grafana/provisioning/datasources/mpreg.yaml:ro
      - ./grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/mpreg.yaml:ro
      - ../dashboards/mpreg.json:/var/lib/grafana/dashboards/mpreg.json:ro
    ports: ["127.0.0.1:3000:3000"]
