# Starts the three nodes with the data of the official mysql image (docs/DOCKER.md). PHXSQL_ADOPT_VOLUME names its
# volume, in which node 1 goes on to keep its data. So this file stays in use after the adoption.
services:
  setup:
    # It gives the files to user 3306, and then runs as that user.
    user: root
    cap_add: [CHOWN, DAC_OVERRIDE, SETUID, SETGID, KILL]
    environment:
      PHXSQL_ADOPT: 1
    volumes: ["adopted:/var/lib/mysql"]
  node1:
    volumes: ["adopted:/var/lib/mysql"]

volumes:
  adopted:
    external: true
    name: ${PHXSQL_ADOPT_VOLUME:?Set PHXSQL_ADOPT_VOLUME to the name of the volume of your mysql service.}
