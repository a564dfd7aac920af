# `docker compose up --wait` starts a cluster of three nodes (docs/DOCKER.md).
name: phxsql
include: [deploy/compose.yaml]
