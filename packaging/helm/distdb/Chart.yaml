apiVersion: v2
name: distdb
description: A cluster of DistDb (replicated SQLite). One release is one cluster.
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.30.0-0"
