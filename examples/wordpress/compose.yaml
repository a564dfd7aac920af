# WordPress on a cluster of three nodes. Run `docker compose up --wait` here, and open http://localhost:8080/.
# Then kill the master's container, which `docker compose exec node1 phxsql status` names, and go on writing.
name: wordpress

# This replaces the service `mysql`. The paths in database.yaml are relative to this folder.
include:
  - path: [../../deploy/compose.yaml, database.yaml]
    project_directory: .

services:
  wordpress:
    image: ${WORDPRESS_IMAGE:-wordpress}
    restart: unless-stopped
    ports: ["127.0.0.1:8080:80"]
    environment:
      WORDPRESS_DB_HOST: mysql
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD: ${WORDPRESS_DB_PASSWORD:-change this password}
    volumes: ["wordpress:/var/www/html"]
    networks: [default, phxsql]
    depends_on:
      node1: { condition: service_healthy }
      node2: { condition: service_healthy }
      node3: { condition: service_healthy }

volumes:
  wordpress: {}
