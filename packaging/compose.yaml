# A cluster of three nodes on one machine, at localhost:8080 to 8082; see docs/containers.md.
name: distdb

x-node: &node
  build:
    context: ..
    dockerfile: packaging/Dockerfile
  image: distdb
  restart: unless-stopped
  # A stop can take 18 s: see --shutdown-delay and --drain-timeout.
  stop_grace_period: 30s
  network_mode: service:distdb
  depends_on:
    distdb: { condition: service_started, restart: true }

x-environment: &environment
  DISTDB_PEERS: 0=http://127.0.0.1:8080,1=http://127.0.0.1:8081,2=http://127.0.0.1:8082
  DISTDB_SCHEMA_CHANGES: forward
  # The traffic stays on this machine, because the ports are published only on loopback. Set up TLS before you change that.
  DISTDB_ALLOW_HTTP: "true"
  DISTDB_CLUSTER_SECRET: ${DISTDB_CLUSTER_SECRET:?must be set to a random secret, the same for all nodes}
  DISTDB_TOKEN: ${DISTDB_TOKEN:?must be set to a random token for the first admin}

services:
  # The nodes share the network of this idle container. So their addresses are also valid on the host, for the tools and the web console.
  distdb:
    image: debian:12-slim
    command: [sleep, infinity]
    user: nobody
    stop_signal: SIGKILL
    restart: unless-stopped
    ports: ["127.0.0.1:8080-8082:8080-8082"]
  node0:
    <<: *node
    command: [master, "2"]
    environment: { <<: *environment, DISTDB_PORT: "8080" }
    volumes: ["node0:/var/lib/distdb"]
  node1:
    <<: *node
    command: [node, "1", "2"]
    environment: { <<: *environment, DISTDB_PORT: "8081" }
    volumes: ["node1:/var/lib/distdb"]
  node2:
    <<: *node
    command: [node, "2", "2"]
    environment: { <<: *environment, DISTDB_PORT: "8082" }
    volumes: ["node2:/var/lib/distdb"]

volumes:
  node0:
  node1:
  node2:
