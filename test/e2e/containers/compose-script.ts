/** The commands of docs/DOCKER.md, which the tests in this folder type. */
export const COMPOSE_TASKS = {
  start: ['docker compose up --wait', 'docker compose exec node1 phxsql status'],
  showPassword: ['docker compose exec node1 cat /etc/phxsql/root.password'],
  password: ['docker compose exec node1 phxsql account admin set'],
  setting: [
    'docker compose exec node1 phxsql config set innodb_read_io_threads=8',
    'for node in node1 node2 node3; do docker compose exec $node phxsql config apply || break; done',
  ],
  backup: ['docker compose exec node1 phxsql config set backup.target=/backups'],
  grow: ['echo COMPOSE_FILE=deploy/compose.yaml:deploy/compose.five.yaml >> .env', 'docker compose up --wait'],
  newImage: [
    'docker compose build',
    `for node in $(docker compose ps --services | grep ^node); do
docker compose up --no-deps --wait $node || break
done`,
  ],
  restore: [
    'docker compose down',
    'docker compose -p restored run --rm -v phxsql_backups:/old:ro setup restore --from /old',
    'docker compose -p restored up --wait',
  ],
  single: ['docker run -d -p 127.0.0.1:3306:3306 -e MYSQL_ROOT_PASSWORD=secret phxsql'],
} as const;
