# Each service uses the features that one project's public file uses for the mysql image.
x-image: &image
  image: ${PHXSQL_IMAGE}
  pull_policy: never

services:
  ghost:
    <<: *image
    environment: { MYSQL_ROOT_PASSWORD: secret, MYSQL_USER: app, MYSQL_PASSWORD: secret, MYSQL_DATABASE: app }
    volumes: ["ghost:/var/lib/mysql"]
    healthcheck: { test: "mysqladmin ping -p$$MYSQL_ROOT_PASSWORD -h 127.0.0.1", interval: 1s }
  gitea:
    <<: *image
    environment: [MYSQL_ROOT_PASSWORD=secret, MYSQL_USER=app, MYSQL_PASSWORD=secret, MYSQL_DATABASE=app]
    volumes: ["./gitea-data:/var/lib/mysql"]
  nextcloud:
    <<: *image
    command: --transaction-isolation=READ-COMMITTED --log-bin=binlog --binlog-format=ROW
    environment: { MYSQL_RANDOM_ROOT_PASSWORD: "yes", MYSQL_USER: app, MYSQL_PASSWORD: secret, MYSQL_DATABASE: app }
    volumes: ["nextcloud:/var/lib/mysql:Z"]
  zabbix:
    <<: *image
    command: [mysqld, --skip-mysqlx, --collation-server=utf8mb4_bin, --log_bin_trust_function_creators=1]
    read_only: true
    init: true
    tmpfs: [/tmp]
    environment: { MYSQL_ROOT_PASSWORD_FILE: /run/secrets/password, MYSQL_DATABASE: app }
    secrets: [password]
    volumes: ["./zabbix-data:/var/lib/mysql:rw", "socket:/var/run/mysqld"]
    stop_grace_period: 1m
  sail:
    <<: *image
    environment: { MYSQL_ROOT_PASSWORD: secret, MYSQL_ROOT_HOST: "%", MYSQL_ALLOW_EMPTY_PASSWORD: 1 }
    volumes: ["sail:/var/lib/mysql", "./create.sh:/docker-entrypoint-initdb.d/10-create.sh"]
    healthcheck: { test: [CMD, mysqladmin, ping, -psecret], retries: 3, timeout: 5s }
  temporal:
    <<: *image
    environment: [MYSQL_ROOT_PASSWORD=secret]
    volumes: [/var/lib/mysql]
  rails:
    <<: *image
    environment: { MYSQL_ALLOW_EMPTY_PASSWORD: "true" }
    healthcheck: { test: mysqladmin ping, interval: 10s, timeout: 5s, retries: 3 }

secrets:
  password: { file: ./password }

volumes: { ghost: {}, nextcloud: {}, sail: {}, socket: {} }
