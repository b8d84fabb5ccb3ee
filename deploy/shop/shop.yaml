# Your own services on Kubernetes: two Deployments whose pods embed a node, with TLS, a token and node_call.
# docs/getting-started/kubernetes.md builds the image, and creates the secrets prices-tls, orders-tls and shop-access.
#
# Clients in Go, Python and JavaScript connect to wss://orders.default.svc:6747. They need the CA, a client
# certificate and a token. For another namespace, replace "default" here and in the certificates.
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop
data:
  MPREG_CLUSTER_ID: shop.default # unique, because other clusters reuse the addresses of pods
  MPREG_HOST: 0.0.0.0
  MPREG_PEERS: dns+wss://shop.default.svc:6747
  MPREG_TLS_SERVER_NAME: shop.default.svc # in every node's certificate, because these pods have no names of their own
  MPREG_TLS_CERT: /etc/mpreg/tls/tls.crt
  MPREG_TLS_KEY: /etc/mpreg/tls/tls.key
  MPREG_TLS_CA: /etc/mpreg/tls/ca.crt
  MPREG_TLS_CLIENT_CA: /etc/mpreg/tls/ca.crt # node_call knows a service by its certificate
  MPREG_ACCESS: /etc/mpreg/access/access.toml
  MPREG_STRICT_SECURITY: "true"
  MPREG_LAME_DUCK: 10s
  MPREG_MAX_LEASE_BYTES: 256MiB # twice this must fit into the volume tmp
  GOMEMLIMIT: 210MiB # about 85% of what the containers' memory limit leaves; change both together
  MPREG_URL: wss://127.0.0.1:6747 # for "kubectl exec deployment/orders -- /mpreg doctor"
---
# The nodes of all services find each other through this name.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  clusterIP: None # headless: the name resolves to every node
  publishNotReadyAddresses: true # nodes must find each other before they are ready
  selector: {cluster: shop}
  ports:
    - {name: mpreg, port: 6747}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: prices
spec:
  replicas: 3
  strategy:
    rollingUpdate: {maxUnavailable: 0} # a pod stops only when its replacement is ready
  selector:
    matchLabels: {cluster: shop, app: prices}
  template:
    metadata:
      labels: {cluster: shop, app: prices}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # a Service named mpreg would set MPREG_PORT to a URL
      terminationGracePeriodSeconds: 45 # longer than MPREG_LAME_DUCK plus MPREG_DRAIN_TIMEOUT (30 s)
      securityContext: {runAsNonRoot: true, runAsUser: 65534, fsGroup: 65534, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: shop
          image: shop:1
          args: [prices]
          envFrom:
            - configMapRef: {name: shop}
          env:
            - {name: MPREG_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: MPREG_ADVERTISED_URLS, value: "wss://$(POD_IP):6747"}
          ports:
            - {name: mpreg, containerPort: 6747}
          livenessProbe:
            httpGet: {path: /healthz, port: mpreg, scheme: HTTPS}
          readinessProbe:
            httpGet: {path: /readyz, port: mpreg, scheme: HTTPS}
            periodSeconds: 2
          resources:
            requests: {cpu: 100m, memory: 256Mi, ephemeral-storage: 1Gi} # a pod above its requests is evicted first
            limits: {memory: 256Mi} # see "Memory" in docs/operations/deployment.md
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: tls, mountPath: /etc/mpreg/tls, readOnly: true}
            - {name: access, mountPath: /etc/mpreg/access, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tls, secret: {secretName: prices-tls}} # each service gets only its own key
        - {name: access, secret: {secretName: shop-access}}
        - {name: tmp, emptyDir: {sizeLimit: 1Gi}} # for large intermediate results
---
# For clients and workers. Unlike the headless Service, it leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: prices
spec:
  selector: {cluster: shop, app: prices}
  ports:
    - {name: mpreg, port: 6747}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: prices
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {cluster: shop, app: prices}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 3
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels: {cluster: shop, app: orders}
  template:
    metadata:
      labels: {cluster: shop, app: orders}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      securityContext: {runAsNonRoot: true, runAsUser: 65534, fsGroup: 65534, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: shop
          image: shop:1
          args: [orders]
          envFrom:
            - configMapRef: {name: shop}
          env:
            - {name: MPREG_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: MPREG_ADVERTISED_URLS, value: "wss://$(POD_IP):6747"}
          ports:
            - {name: mpreg, containerPort: 6747}
          livenessProbe:
            httpGet: {path: /healthz, port: mpreg, scheme: HTTPS}
          readinessProbe:
            httpGet: {path: /readyz, port: mpreg, scheme: HTTPS}
            periodSeconds: 2
          resources:
            requests: {cpu: 100m, memory: 256Mi, ephemeral-storage: 1Gi}
            limits: {memory: 256Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: tls, mountPath: /etc/mpreg/tls, readOnly: true}
            - {name: access, mountPath: /etc/mpreg/access, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tls, secret: {secretName: orders-tls}}
        - {name: access, secret: {secretName: shop-access}}
        - {name: tmp, emptyDir: {sizeLimit: 1Gi}}
---
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  selector: {cluster: shop, app: orders}
  ports:
    - {name: mpreg, port: 6747}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {cluster: shop, app: orders}
