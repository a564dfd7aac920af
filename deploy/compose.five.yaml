# Five nodes instead of three. In a running cluster, the new nodes are healthy when they have the data and a vote.
#
#   docker compose -f deploy/compose.yaml -f deploy/compose.five.yaml up --wait
x-node: &node
  image: ${PHXSQL_IMAGE:-phxsql:latest}
  command: [node]
  environment:
    PHXSQL_SERVER_MEMORY: ${PHXSQL_SERVER_MEMORY:-1G}
    PHXSQL_PROXY_EXTRA_RW_PORT: 3306
    # With 3306 here, that port is statement-aware.
    PHXSQL_PROXY_EXTRA_SPLIT_PORT:
    PHXSQL_COMPOSE: node
  depends_on:
    setup: { condition: service_completed_successfully }
  restart: unless-stopped
  stop_grace_period: 10m
  # Docker resolves these names to the nodes that are running.
  networks:
    phxsql: { aliases: [phxsql, "${PHXSQL_ALIAS:-mysql}"] }
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  setup:
    command:
      - init
      - --hosts=node1,node2,node3,node4,node5
      - --out=/setup
      - --service-name=${PHXSQL_SERVICE_NAMES:-phxsql}
      - --service-name=${PHXSQL_ALIAS:-mysql}
      - --root-password-file=/run/secrets/root_password
    volumes:
      - node4-keys:/setup/node-4
      - node5-keys:/setup/node-5

  node4:
    <<: *node
    hostname: node4
    volumes: ["node4-keys:/etc/phxsql:ro", "${PHXSQL_NODE4_DATA:-node4-data}:/var/lib/phxsql", "passwords:/passwords", "backups:/backups"]
    ports:
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_RW:-54351}:54321"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_RO:-54352}:54322"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_THIRD:-54353}:54323"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_HTTP:-18110}:18080"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_DUMP:-6030}:6000"
  node5:
    <<: *node
    hostname: node5
    volumes: ["node5-keys:/etc/phxsql:ro", "${PHXSQL_NODE5_DATA:-node5-data}:/var/lib/phxsql", "passwords:/passwords", "backups:/backups"]
    ports:
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_RW:-54361}:54321"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_RO:-54362}:54322"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_THIRD:-54363}:54323"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_HTTP:-18120}:18080"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_DUMP:-6040}:6000"

volumes:
  node4-keys: {}
  node5-keys: {}
  node4-data: {}
  node5-data: {}
