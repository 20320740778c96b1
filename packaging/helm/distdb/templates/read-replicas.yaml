{{- if .Values.readReplicas -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "distdb.metadata" (list . "-read") | nindent 2 }}
spec:
  replicas: {{ empty .Values.nodes | ternary 0 .Values.readReplicas }}
  # A node's id is the index of its pod, and voters have the lower ones. --stateful-set compares that id with the number of pods, so it
  # would make a read replica leave at every restart.
  ordinals: { start: 50 }
  {{- include "distdb.statefulSet" (list . "read-replica" (dict "DISTDB_READ_REPLICA" "true")) | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "distdb.metadata" (list . "-read") | nindent 2 }}
spec:
  selector:
    {{- include "distdb.labels" . | nindent 4 }}
    app.kubernetes.io/component: read-replica
  ports: [{ name: http, port: 8080 }]
{{- end }}
