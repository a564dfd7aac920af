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
  adopt: ['docker run -d --name db -v db:/var/lib/mysql -e PHXSQL_ADOPT=1 -e MYSQL_ROOT_PASSWORD=secret phxsql'],
  adoptThree: [
    'echo COMPOSE_FILE=deploy/compose.yaml:deploy/compose.adopt.yaml >> .env',
    'echo PHXSQL_ADOPT_VOLUME=db >> .env',
    'MYSQL_ROOT_PASSWORD=secret docker compose up --wait',
  ],
  back: ['docker stop -t 600 db', 'docker run --rm -v db:/var/lib/mysql phxsql return-volume'],
  hosts: [
    'docker run --rm --user "$(id -u)" -v "$PWD:/out" phxsql init --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --out /out/prod',
  ],
  onHost: ['chown -R 3306 node', 'echo PHXSQL_LISTEN=10.0.0.1 > .env', 'docker compose up -d'],
  hostStatus: ['docker compose exec node phxsql status'],
  single: ['docker run -d -p 127.0.0.1:3306:3306 -e MYSQL_ROOT_PASSWORD=secret phxsql'],
} as const;
