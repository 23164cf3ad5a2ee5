# Three nodes on one machine, which survive the loss of a container but not of the machine.
# Checked with docker-compose config, and its commands were run by hand. Not run under Docker. See ../README.md.
name: lattice

x-container: &container
  image: latticedb:local
  pull_policy: never
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-seeds: &seeds
  LATTICE_SEEDS: node1:7400,node2:7400,node3:7400

x-node: &node
  <<: *container
  command: [lattice-member, --config, /etc/lattice/node.json]
  depends_on:
    certs: { condition: service_completed_successfully }
  init: true
  restart: unless-stopped
  stop_grace_period: 45s
  ulimits:
    nofile: 65536

services:
  # Creates the certificates once. The CA's key stays in a volume that the nodes do not mount.
  certs:
    <<: *container
    network_mode: none
    healthcheck: { disable: true }
    volumes: ["ca:/var/lib/lattice", "certs:/etc/lattice/certs"]
    command:
      - sh
      - -ec
      - |
        cd /var/lib/lattice
        [ -f ca.crt ] || lattice cert authority --dir .
        [ -f node.crt ] || lattice cert node node --dir . --host localhost --host 127.0.0.1 --host node1 --host node2 --host node3
        cp ca.crt node.crt node.key /etc/lattice/certs

  node1:
    <<: *node
    environment: { <<: *seeds, LATTICE_ADVERTISE: "node1:7400" }
    ports: ["127.0.0.1:7432:7432"]
    volumes: ["node1:/var/lib/lattice", "certs:/etc/lattice/certs:ro"]

  node2:
    <<: *node
    environment: { <<: *seeds, LATTICE_ADVERTISE: "node2:7400" }
    ports: ["127.0.0.1:7433:7432"]
    volumes: ["node2:/var/lib/lattice", "certs:/etc/lattice/certs:ro"]

  node3:
    <<: *node
    environment: { <<: *seeds, LATTICE_ADVERTISE: "node3:7400" }
    ports: ["127.0.0.1:7434:7432"]
    volumes: ["node3:/var/lib/lattice", "certs:/etc/lattice/certs:ro"]

volumes:
  ca:
  certs:
  node1:
  node2:
  node3:
