apiVersion: v1
kind: Service
metadata:
  {{- include "distdb.metadata" (list . "-nodes") | nindent 2 }}
spec:
  clusterIP: None
  # Nodes become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector:
    {{- include "distdb.labels" . | nindent 4 }}
  ports: [{ name: http, port: 8080 }]
