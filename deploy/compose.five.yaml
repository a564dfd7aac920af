# Five nodes instead of three:
#
#   docker compose -f deploy/compose.yaml -f deploy/compose.five.yaml up -d
x-node: &node
  image: ${PHXSQL_IMAGE:-phxsql:latest}
  command: [node]
  environment:
    PHXSQL_SERVER_MEMORY: ${PHXSQL_SERVER_MEMORY:-1G}
  depends_on:
    setup: { condition: service_completed_successfully }
  restart: unless-stopped
  stop_grace_period: 45s
  networks: [phxsql]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  setup:
    command:
      - init
      - --hosts=node1,node2,node3,node4,node5
      - --out=/setup
      - --service-name=${PHXSQL_SERVICE_NAMES:-phxsql}
      - --root-password-file=/run/secrets/root_password
    volumes:
      - node4-keys:/setup/node-4
      - node5-keys:/setup/node-5

  node4:
    <<: *node
    hostname: node4
    volumes: ["node4-keys:/etc/phxsql:ro", "node4-data:/var/lib/phxsql"]
    ports:
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_RW:-54351}:54321"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_RO:-54352}:54322"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_THIRD:-54353}:54323"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE4_HTTP:-18110}:18080"
  node5:
    <<: *node
    hostname: node5
    volumes: ["node5-keys:/etc/phxsql:ro", "node5-data:/var/lib/phxsql"]
    ports:
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_RW:-54361}:54321"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_RO:-54362}:54322"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_THIRD:-54363}:54323"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE5_HTTP:-18120}:18080"

volumes:
  node4-keys: {}
  node5-keys: {}
  node4-data: {}
  node5-data: {}
