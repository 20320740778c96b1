{{- if .Values.networkPolicy.enabled -}}
# Outgoing connections are not limited: the addresses of DNS, of Kubernetes' API and of an object store differ in each installation.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "distdb.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "distdb.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 8080, protocol: TCP }]
      from:
        - podSelector:
            matchLabels:
              {{- include "distdb.labels" . | nindent 14 }}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
