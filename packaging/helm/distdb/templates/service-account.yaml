apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "distdb.metadata" (list . "") | nindent 2 }}
  {{- with .Values.serviceAccountAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
---
# A stopping node reads the number of replicas, to distinguish a scale-down from a restart.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "distdb.metadata" (list . "") | nindent 2 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ quote .Release.Name }}], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "distdb.metadata" (list . "") | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote .Release.Name }} }
subjects: [{ kind: ServiceAccount, name: {{ quote .Release.Name }}, namespace: {{ quote .Release.Namespace }} }]
