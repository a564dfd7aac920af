# Three nodes on a private network (docs/DOCKER.md). In the root of the checkout:
#
#   docker compose up --wait                                     builds the image if it is missing, and starts them
#   docker compose exec node1 phxsql status
#   docker compose exec node1 cat /etc/phxsql/root.password
#   docker compose exec node1 cat /etc/phxsql/http-read.token    for https://localhost:18080/
#   docker compose down                                          add -v to delete the data and the backups too
#
# The service `setup` creates each node's configuration, the cluster's secret, the certificates and root's password.
# Each node sees only its own directory. The certificate authority stays in the volume `setup`. That service also takes
# the variables and the /docker-entrypoint-initdb.d of the official mysql image.
name: phxsql

x-node: &node
  image: ${PHXSQL_IMAGE:-phxsql:latest}
  command: [node]
  environment:
    # The nodes share one machine, so each sizes MySQL for this much of its memory.
    PHXSQL_SERVER_MEMORY: ${PHXSQL_SERVER_MEMORY:-1G}
    PHXSQL_PROXY_EXTRA_RW_PORT: 3306
    # With 3306 here, that port is statement-aware.
    PHXSQL_PROXY_EXTRA_SPLIT_PORT:
    PHXSQL_COMPOSE: node
  depends_on:
    setup: { condition: service_completed_successfully }
  restart: unless-stopped
  # A stop usually takes seconds, but mysqld may need minutes to flush a large buffer pool. The node kills one that hangs.
  stop_grace_period: 10m
  # Docker resolves these names to the nodes that are running.
  networks:
    phxsql: { aliases: [phxsql, "${PHXSQL_ALIAS:-mysql}"] }
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  setup:
    image: ${PHXSQL_IMAGE:-phxsql:latest}
    build:
      context: ..
      dockerfile: deploy/Dockerfile
      args:
        MYSQL_SERIES: ${PHXSQL_MYSQL_SERIES:-9.7}
        MYSQL_TARBALL: ${PHXSQL_MYSQL_TARBALL:-}
        APT_MIRROR: ${APT_MIRROR:-}
    environment:
      PHXSQL_COMPOSE: setup
      # These come from your shell or your .env file.
      PHXSQL_MYSQL_SERIES:
      PHXSQL_ROOT_PASSWORD:
      MYSQL_ROOT_PASSWORD:
      MYSQL_ROOT_PASSWORD_FILE:
      MYSQL_DATABASE:
      MYSQL_DATABASE_FILE:
      MYSQL_USER:
      MYSQL_USER_FILE:
      MYSQL_PASSWORD:
      MYSQL_PASSWORD_FILE:
      MYSQL_INITDB_SKIP_TZINFO:
      MYSQL_RANDOM_ROOT_PASSWORD:
      MYSQL_ALLOW_EMPTY_PASSWORD:
      MYSQL_ONETIME_PASSWORD:
      MYSQL_ROOT_HOST:
    command:
      - init
      - --hosts=node1,node2,node3
      - --out=/setup
      - --service-name=${PHXSQL_SERVICE_NAMES:-phxsql}
      - --service-name=${PHXSQL_ALIAS:-mysql}
      # If this file is empty, as /dev/null is, the password comes from the environment or is generated.
      - --root-password-file=/run/secrets/root_password
    network_mode: none
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    secrets: [root_password]
    volumes:
      - setup:/setup
      - passwords:/passwords
      # A new cluster's first data is prepared here, and the other nodes copy it.
      - ${PHXSQL_NODE1_DATA:-node1-data}:/var/lib/phxsql
      - node1-keys:/setup/node-1
      - node2-keys:/setup/node-2
      - node3-keys:/setup/node-3

  node1:
    <<: *node
    hostname: node1
    volumes: ["node1-keys:/etc/phxsql:ro", "${PHXSQL_NODE1_DATA:-node1-data}:/var/lib/phxsql", "passwords:/passwords", "backups:/backups"]
    ports:
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE1_RW:-54321}:54321"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE1_RO:-54322}:54322"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE1_THIRD:-54323}:54323"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE1_HTTP:-18080}:18080"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE1_DUMP:-6000}:6000"
  node2:
    <<: *node
    hostname: node2
    volumes: ["node2-keys:/etc/phxsql:ro", "${PHXSQL_NODE2_DATA:-node2-data}:/var/lib/phxsql", "passwords:/passwords", "backups:/backups"]
    ports:
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE2_RW:-54331}:54321"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE2_RO:-54332}:54322"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE2_THIRD:-54333}:54323"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE2_HTTP:-18090}:18080"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE2_DUMP:-6010}:6000"
  node3:
    <<: *node
    hostname: node3
    volumes: ["node3-keys:/etc/phxsql:ro", "${PHXSQL_NODE3_DATA:-node3-data}:/var/lib/phxsql", "passwords:/passwords", "backups:/backups"]
    ports:
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE3_RW:-54341}:54321"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE3_RO:-54342}:54322"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE3_THIRD:-54343}:54323"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE3_HTTP:-18100}:18080"
      - "${PHXSQL_LISTEN:-127.0.0.1}:${PHXSQL_NODE3_DUMP:-6020}:6000"

secrets:
  # A file that user 3306 can read, with root's password in it.
  root_password:
    file: ${PHXSQL_ROOT_PASSWORD_FILE:-/dev/null}

networks:
  phxsql: {}

volumes:
  setup: {}
  passwords: {}
  backups: {}
  node1-keys: {}
  node2-keys: {}
  node3-keys: {}
  node1-data: {}
  node2-data: {}
  node3-data: {}
