# Has the Prometheus Operator scrape the pods of shop.yaml. It is a separate file, because a cluster without the
# operator rejects this kind. docs/getting-started/kubernetes.md creates the secret.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: mpreg-shop # becomes part of the job's name, in which dashboards/alerts.yml looks for "mpreg"
  # Add the labels that the podMonitorSelector of your Prometheus requires.
spec:
  selector:
    matchLabels: {cluster: shop} # one job for all services, because the alerts compare the nodes of a job
  podMetricsEndpoints:
    - port: mpreg
      interval: 10s
      scheme: https
      tlsConfig:
        serverName: shop.default.svc
        ca: {secret: {name: prometheus-tls, key: ca.crt}}
        cert: {secret: {name: prometheus-tls, key: tls.crt}}
        keySecret: {name: prometheus-tls, key: tls.key}
