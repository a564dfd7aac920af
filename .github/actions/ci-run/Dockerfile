# The machine that .ci/run expects: Debian with Node.js, micromamba and Go. The script installs everything else.
FROM node:26-bookworm
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/micromamba
COPY --from=golang:1-bookworm /usr/local/go /usr/local/go
ENV PATH=$PATH:/usr/local/go/bin
# The checkout belongs to the runner's user, and the script runs as root.
RUN git config --system --add safe.directory '*'

# Without a version, the tests get MySQL as a node does.
ARG MYSQL=
RUN [ -z "$MYSQL" ] || micromamba create --yes --quiet --prefix /opt/mysql --override-channels --channel conda-forge \
      "mysql-server=$MYSQL" "mysql-client=$MYSQL"
ENV PHXSQL_MYSQLD=${MYSQL:+/opt/mysql}
