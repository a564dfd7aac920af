# The variables, secrets and scripts of the former service `mysql` go to `setup`.
services:
  setup:
    build:
      context: ../.. # This is the checkout of PhxSQL.
    environment:
      MYSQL_DATABASE: wordpress
      MYSQL_USER: wordpress
      MYSQL_PASSWORD: ${WORDPRESS_DB_PASSWORD:-change this password}
      MYSQL_RANDOM_ROOT_PASSWORD: 1
    # volumes: ["./initdb:/docker-entrypoint-initdb.d:ro"]
