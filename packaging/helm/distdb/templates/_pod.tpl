{{/* The variables of a node that have fixed values. */}}
{{- define "distdb.variables" -}}
{{- $backup := .Values.backup -}}
DISTDB_PEERS: {{ .Release.Name }}-nodes:8080
# The service sends a request to any node, not only to the master.
DISTDB_SCHEMA_CHANGES: forward
DISTDB_CLUSTER_SECRET_FILE: /etc/distdb/secrets/DISTDB_CLUSTER_SECRET
DISTDB_TOKEN_FILE: /etc/distdb/secrets/DISTDB_TOKEN
{{- if .Values.tls.secretName }}
# A certificate cannot contain the IP address of a future pod. Without TLS, that is better, because no DNS cache delays its changes.
{{- $address := printf "https://$(POD_NAME).%s-nodes.%s.svc:8080" .Release.Name .Release.Namespace }}
DISTDB_ADVERTISE: {{ $address }}
DISTDB_URL: {{ $address }}
DISTDB_CERT: /etc/distdb/tls/tls.crt
DISTDB_KEY: /etc/distdb/tls/tls.key
DISTDB_CA: /etc/distdb/tls/ca.crt
{{- else }}
DISTDB_ADVERTISE: $(POD_IP):8080
DISTDB_ALLOW_HTTP: "true"
{{- end }}
{{- with include "distdb.backupLocation" . }}
DISTDB_BACKUP_TO: {{ print . "/backups" | quote }}
DISTDB_BACKUP_EVERY: {{ $backup.every | quote }}
DISTDB_BACKUP_KEEP: {{ $backup.keep | int | quote }}
{{- if $backup.archive }}
DISTDB_ARCHIVE: {{ print . "/log" | quote }}
DISTDB_ARCHIVE_PRUNE: "true"
{{- end }}
{{- end }}
{{- if $backup.keySecretName }}
DISTDB_BACKUP_KEY_FILE: /etc/distdb/backup-key/key
{{- end }}
{{- if $backup.s3.secretName }}
AWS_SHARED_CREDENTIALS_FILE: /etc/distdb/s3/credentials
{{- end }}
{{- with $backup.s3.region }}
AWS_REGION: {{ quote . }}
{{- end }}
{{- with $backup.s3.endpoint }}
AWS_ENDPOINT_URL_S3: {{ quote . }}
{{- end }}
{{- end }}

{{/*
What the StatefulSets of voters and read replicas have in common. Takes the root context, the component, and the variables that only it
has. Nothing here may depend on the number of nodes, or scaling would restart all of them.
*/}}
{{- define "distdb.statefulSet" -}}
{{- $component := index . 1 -}}
{{- $own := index . 2 -}}
{{- with index . 0 -}}
{{- $scheme := empty .Values.tls.secretName | ternary "HTTP" "HTTPS" -}}
{{- $secrets := dict "secrets" (.Values.secretName | default .Release.Name) "tls" .Values.tls.secretName -}}
{{- $secrets = merge $secrets (dict "backup-key" .Values.backup.keySecretName "s3" .Values.backup.s3.secretName) -}}
serviceName: {{ .Release.Name }}-nodes
podManagementPolicy: Parallel
selector:
  matchLabels:
    {{- include "distdb.labels" . | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
template:
  metadata:
    labels:
      {{- include "distdb.labels" . | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
    {{- with .Values.podAnnotations }}
    annotations: {{ toJson . }}
    {{- end }}
  spec:
    # Otherwise, Kubernetes sets DISTDB_PORT to the URL of a service with the name distdb.
    enableServiceLinks: false
    serviceAccountName: {{ .Release.Name | quote }}
    # Enough for the pause, the last transactions and requests, and leaving the cluster.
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
                matchLabels:
                  {{- include "distdb.labels" . | nindent 18 }}
                  app.kubernetes.io/component: {{ $component }}
    {{- range $name, $value := pick .Values "nodeSelector" "tolerations" "topologySpreadConstraints" }}
    {{- if $value }}
    {{ $name }}: {{ toJson $value }}
    {{- end }}
    {{- end }}
    {{- with .Values.image.pullSecrets }}
    imagePullSecrets:
      {{- range . }}
      - name: {{ quote . }}
      {{- end }}
    {{- end }}
    containers:
      - name: distdb
        image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args: [node, "$(POD_INDEX)", "2"]
        env:
          - name: POD_INDEX
            valueFrom:
              fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          - name: POD_NAME
            valueFrom:
              fieldRef: { fieldPath: metadata.name }
          - name: POD_IP
            valueFrom:
              fieldRef: { fieldPath: status.podIP }
          {{- range $name, $value := mergeOverwrite (include "distdb.variables" . | fromYaml) $own .Values.env }}
          - { name: {{ quote $name }}, value: {{ quote $value }} }
          {{- end }}
        ports: [{ name: http, containerPort: 8080 }]
        {{- with .Values.resources }}
        resources: {{ toJson . }}
        {{- end }}
        startupProbe:
          httpGet: { path: /health/live, port: http, scheme: {{ $scheme }} }
          periodSeconds: 2
          failureThreshold: 300
        livenessProbe:
          httpGet: { path: /health/live, port: http, scheme: {{ $scheme }} }
          timeoutSeconds: 5
        readinessProbe:
          httpGet: { path: /health/ready, port: http, scheme: {{ $scheme }} }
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
          {{- if .Values.backup.claimName }}
          - { name: backups, mountPath: /var/backups/distdb }
          {{- end }}
          # Whole directories, because Kubernetes does not update single files. Nodes load new certificates and cluster secrets by
          # themselves.
          {{- range $name, $secret := $secrets }}
          {{- if $secret }}
          - { name: {{ $name }}, mountPath: /etc/distdb/{{ $name }}, readOnly: true }
          {{- end }}
          {{- end }}
    volumes:
      # For the temporary files of tools.
      - { name: tmp, emptyDir: {} }
      {{- with .Values.backup.claimName }}
      - { name: backups, persistentVolumeClaim: { claimName: {{ quote . }} } }
      {{- end }}
      {{- range $name, $secret := $secrets }}
      {{- if $secret }}
      - { name: {{ $name }}, secret: { secretName: {{ quote $secret }}, defaultMode: 0440 } }
      {{- end }}
      {{- end }}
volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .Values.storage.className }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests: { storage: {{ quote .Values.storage.size }} }
{{- end }}
{{- end }}
