# A cluster of three nodes for Kubernetes 1.28 or newer, with IPv4. Build the image (packaging/Dockerfile), set its name below, then run
#   kubectl create secret generic distdb \
#     --from-literal=DISTDB_CLUSTER_SECRET=$(openssl rand -hex 32) --from-literal=DISTDB_TOKEN=$(openssl rand -hex 32)
#   kubectl apply -f packaging/kubernetes.yaml
# Clients connect to http://distdb:8080 with the token. Not tested yet, because no Kubernetes cluster was available.
apiVersion: v1
kind: Service
metadata:
  name: distdb
spec:
  selector: { app: distdb }
  ports: [{ name: http, port: 8080 }]
---
apiVersion: v1
kind: Service
metadata:
  name: distdb-nodes
spec:
  clusterIP: None
  # Nodes become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: { app: distdb }
  ports: [{ name: http, port: 8080 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: distdb
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: distdb }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: distdb
spec:
  # Additional pods join automatically. Before you lower the number, remove the last nodes with "distdb members remove".
  replicas: 3
  serviceName: distdb-nodes
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: distdb }
  template:
    metadata:
      labels: { app: distdb }
    spec:
      # Otherwise, Kubernetes sets DISTDB_PORT to the URL of the service.
      enableServiceLinks: false
      securityContext: { runAsUser: 999, fsGroup: 999, fsGroupChangePolicy: OnRootMismatch }
      containers:
        - name: distdb
          image: distdb
          args: [node, "$(POD_INDEX)", "2"]
          envFrom:
            - secretRef: { name: distdb }
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            - { name: DISTDB_HOST, value: 0.0.0.0 }
            - { name: DISTDB_PORT, value: "8080" }
            - { name: DISTDB_ADVERTISE, value: "$(POD_IP):8080" }
            - { name: DISTDB_PEERS, value: "distdb-nodes:8080" }
          ports: [{ name: http, containerPort: 8080 }]
          startupProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 2
          volumeMounts: [{ name: data, mountPath: /var/lib/distdb }]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
