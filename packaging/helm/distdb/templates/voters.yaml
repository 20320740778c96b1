{{- include "distdb.validate" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "distdb.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.nodes }}
  {{- include "distdb.statefulSet" (list . "voter" (dict "DISTDB_STATEFUL_SET" .Release.Name)) | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "distdb.metadata" (list . "") | nindent 2 }}
spec:
  selector:
    {{- include "distdb.labels" . | nindent 4 }}
    app.kubernetes.io/component: voter
  ports: [{ name: http, port: 8080 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "distdb.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "distdb.labels" . | nindent 6 }}
      app.kubernetes.io/component: voter
