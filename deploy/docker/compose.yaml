# Three nodes on one machine, which survive the loss of a container but not of the machine.
# Not run under Docker. See ../README.md.
name: lattice

x-container: &container
  image: latticedb:local
  pull_policy: never
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-environment: &environment
  NODE_EXTRA_CA_CERTS: /etc/lattice/node/ca.crt
  LATTICE_SEEDS: node1:7400,node2:7400,node3:7400

x-node: &node
  <<: *container
  command: [lattice-member, --config, /etc/lattice/node/node.json]
  mem_limit: 2g
  healthcheck:
    test: [CMD, node, -e, "fetch('https://127.0.0.1:7480/readyz').then((r) => process.exit(r.ok ? 0 : 1))"]
  depends_on:
    certs: { condition: service_completed_successfully }
  init: true
  restart: unless-stopped
  stop_grace_period: 60s
  ulimits:
    nofile: 65536

services:
  # Creates the configuration and the secrets. The CA's key and the tokens stay in a volume that the nodes do not mount.
  certs:
    <<: *container
    network_mode: none
    healthcheck: { disable: true }
    working_dir: /var/lib/lattice
    volumes: ["ca:/var/lib/lattice", "certs:/etc/lattice/node"]
    command: [sh, -ec, "lattice-setup /var/backups/lattice node1 node2 node3; cp node/* /etc/lattice/node"]

  node1:
    <<: *node
    environment: { <<: *environment, LATTICE_ADVERTISE: "node1:7400" }
    ports: ["127.0.0.1:7432:7432", "127.0.0.1:7480:7480"]
    volumes: ["node1:/var/lib/lattice", "certs:/etc/lattice/node:ro", "backups:/var/backups/lattice"]

  node2:
    <<: *node
    environment: { <<: *environment, LATTICE_ADVERTISE: "node2:7400" }
    ports: ["127.0.0.1:7433:7432", "127.0.0.1:7481:7480"]
    volumes: ["node2:/var/lib/lattice", "certs:/etc/lattice/node:ro", "backups:/var/backups/lattice"]

  node3:
    <<: *node
    environment: { <<: *environment, LATTICE_ADVERTISE: "node3:7400" }
    ports: ["127.0.0.1:7434:7432", "127.0.0.1:7482:7480"]
    volumes: ["node3:/var/lib/lattice", "certs:/etc/lattice/node:ro", "backups:/var/backups/lattice"]

volumes:
  backups:
  ca:
  certs:
  node1:
  node2:
  node3:
