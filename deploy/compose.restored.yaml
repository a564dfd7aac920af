# Gives the cluster new, empty volumes for a restore within the same project, whose application keeps its own volumes
# (docs/DOCKER.md). PHXSQL_RESTORED is the start of their names. The volume of the backups stays the same.
volumes:
  setup: { name: "${PHXSQL_RESTORED:?}_setup" }
  passwords: { name: "${PHXSQL_RESTORED:?}_passwords" }
  node1-keys: { name: "${PHXSQL_RESTORED:?}_node1-keys" }
  node2-keys: { name: "${PHXSQL_RESTORED:?}_node2-keys" }
  node3-keys: { name: "${PHXSQL_RESTORED:?}_node3-keys" }
  node4-keys: { name: "${PHXSQL_RESTORED:?}_node4-keys" }
  node5-keys: { name: "${PHXSQL_RESTORED:?}_node5-keys" }
  node1-data: { name: "${PHXSQL_RESTORED:?}_node1-data" }
  node2-data: { name: "${PHXSQL_RESTORED:?}_node2-data" }
  node3-data: { name: "${PHXSQL_RESTORED:?}_node3-data" }
  node4-data: { name: "${PHXSQL_RESTORED:?}_node4-data" }
  node5-data: { name: "${PHXSQL_RESTORED:?}_node5-data" }
