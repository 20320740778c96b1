# A cluster of three nodes for Kubernetes 1.30 or newer, with IPv4; see docs/containers.md.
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
apiVersion: v1
kind: ServiceAccount
metadata:
  name: distdb
---
# A stopping node reads the number of replicas, to distinguish a scale-down from a restart.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: distdb
rules:
  - { apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [distdb], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: distdb
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: distdb }
subjects: [{ kind: ServiceAccount, name: distdb }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: distdb
spec:
  # Three or more. Pods join and leave the cluster by themselves.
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
      serviceAccountName: distdb
      # Enough for the pause, the last requests, and leaving the cluster.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Not required, so that the pods also start in a cluster with fewer machines.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: distdb }
      containers:
        - name: distdb
          image: distdb:0.3.0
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
            - { name: DISTDB_ADVERTISE, value: "$(POD_IP):8080" }
            - { name: DISTDB_PEERS, value: "distdb-nodes:8080" }
            - { name: DISTDB_STATEFUL_SET, value: distdb }
            # The service sends a request to any node, not only to the master.
            - { name: DISTDB_SCHEMA_CHANGES, value: forward }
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
          lifecycle:
            # The service sends new connections to a deleted pod for a moment.
            preStop:
              sleep: { seconds: 5 }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/distdb }
            - { name: tmp, mountPath: /tmp }
      volumes:
        # For SQLite's temporary files.
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
