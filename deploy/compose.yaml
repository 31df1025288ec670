# A cluster of three nodes on one machine, with TLS and encrypted files: see docs/operations/containers.md.
#   caskade cert init --cert-dir deploy/secrets
#   caskade cert issue node caskade-1 caskade-2 caskade-3 localhost 127.0.0.1 --cert-dir deploy/secrets
#   (umask 077; caskade key new >deploy/secrets/files.key)
#   sudo chown 1000 deploy/secrets/node.key deploy/secrets/cluster-secret deploy/secrets/files.key
#   CASKADE_PASSWORD=... docker compose --file deploy/compose.yaml up --detach
name: caskade

x-node: &node
  build: { context: .., dockerfile: deploy/Dockerfile }
  restart: unless-stopped
  # Twice drain-ms, and time to flush.
  stop_grace_period: 60s
  secrets: [node.crt, node.key, ca.crt, cluster-secret, files.key]
  ulimits: { core: 0 }

x-settings: &settings
  CASKADE_PASSWORD: ${CASKADE_PASSWORD:?the nodes need a password}
  CASKADE_PEER_HOST: 0.0.0.0
  CASKADE_JOIN: caskade-1,caskade-2,caskade-3
  CASKADE_TLS_CERT_FILE: /run/secrets/node.crt
  CASKADE_TLS_KEY_FILE: /run/secrets/node.key
  CASKADE_TLS_CA_FILE: /run/secrets/ca.crt
  CASKADE_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
  CASKADE_ENCRYPTION_KEY_FILE: /run/secrets/files.key
  CASKADE_PLAIN_PORTS: "false"

# With a fixed host name and a name as its address, a node whose volume was emptied takes the place of its former self.
# Sentinel and cluster clients are sent to the ports published on the host. If yours run in containers of this network
# instead, delete the lines CASKADE_ADVERTISE_*_TLS.
services:
  caskade-1:
    <<: *node
    hostname: caskade-1
    environment:
      <<: *settings
      CASKADE_ADVERTISE: caskade-1
      CASKADE_ADVERTISE_RESP_TLS: 127.0.0.1:9379
      CASKADE_ADVERTISE_HTTP_TLS: 127.0.0.1:9380
      CASKADE_ADVERTISE_CLUSTER_CLIENT_TLS: 127.0.0.1:9879
    volumes: ["data-1:/var/lib/caskade", "witnesses:/dev/shm:nocopy"]
    ports: ["127.0.0.1:9379:9379", "127.0.0.1:9380:9380", "127.0.0.1:9879:9879"]
  caskade-2:
    <<: *node
    hostname: caskade-2
    environment:
      <<: *settings
      CASKADE_ADVERTISE: caskade-2
      CASKADE_ADVERTISE_RESP_TLS: 127.0.0.1:9382
      CASKADE_ADVERTISE_HTTP_TLS: 127.0.0.1:9383
      CASKADE_ADVERTISE_CLUSTER_CLIENT_TLS: 127.0.0.1:9882
    volumes: ["data-2:/var/lib/caskade", "witnesses:/dev/shm:nocopy"]
    ports: ["127.0.0.1:9382:9379", "127.0.0.1:9383:9380", "127.0.0.1:9882:9879"]
  caskade-3:
    <<: *node
    hostname: caskade-3
    environment:
      <<: *settings
      CASKADE_ADVERTISE: caskade-3
      CASKADE_ADVERTISE_RESP_TLS: 127.0.0.1:9385
      CASKADE_ADVERTISE_HTTP_TLS: 127.0.0.1:9386
      CASKADE_ADVERTISE_CLUSTER_CLIENT_TLS: 127.0.0.1:9885
    volumes: ["data-3:/var/lib/caskade", "witnesses:/dev/shm:nocopy"]
    ports: ["127.0.0.1:9385:9379", "127.0.0.1:9386:9380", "127.0.0.1:9885:9879"]
  # Docker empties a tmpfs volume when its last container ends. This one keeps it if all nodes crash at once.
  witnesses:
    image: node:26-trixie-slim
    command: [sleep, infinity]
    init: true
    user: nobody
    network_mode: none
    restart: unless-stopped
    volumes: ["witnesses:/witnesses:ro,nocopy"]

volumes:
  data-1:
  data-2:
  data-3:
  # Outlives a container but not the machine, so a node can tell a crash from a power cut. It must be in memory.
  witnesses:
    driver_opts: { type: tmpfs, device: tmpfs, o: "size=16m,mode=1777" }

secrets:
  node.crt: { file: secrets/node.crt }
  node.key: { file: secrets/node.key }
  ca.crt: { file: secrets/ca.crt }
  cluster-secret: { file: secrets/cluster-secret }
  files.key: { file: secrets/files.key }
