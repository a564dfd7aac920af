# One node of a cluster on three hosts (docs/DOCKER.md). Each host has this file as compose.yaml, and beside it the folder
# `node`, which is that host's folder from `phxsql init --hosts`. PHXSQL_LISTEN in .env is the host's private address.
services:
  node:
    image: ${PHXSQL_IMAGE:-phxsql:latest}
    environment:
      PHXSQL_PROXY_EXTRA_RW_PORT: 3306
      PHXSQL_SERVER_MEMORY: ${PHXSQL_SERVER_MEMORY:-auto}
      PHXSQL_COMPOSE: node
    volumes: ["./node:/etc/phxsql", "data:/var/lib/mysql"]
    ports:
      - "${PHXSQL_LISTEN:?Set PHXSQL_LISTEN to the private address of this host.}:3306:3306"
      - "${PHXSQL_LISTEN}:54321-54323:54321-54323"
      - "${PHXSQL_LISTEN}:18080:18080"
      - "${PHXSQL_LISTEN}:6000:6000"
      # Only the other nodes need these two.
      - "${PHXSQL_LISTEN}:17000:17000"
      - "${PHXSQL_LISTEN}:11111:11111"
    restart: unless-stopped
    stop_grace_period: 10m
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

volumes:
  data: {}
