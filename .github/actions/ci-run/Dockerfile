# The machine that .ci/run expects: Debian with micromamba and the toolchains. The script installs everything else.
FROM node:26-bookworm
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/micromamba
COPY --from=golang:1.27 /usr/local/go /usr/local/go
COPY --from=maven:3.10-eclipse-temurin-25 /opt/java/openjdk /opt/java
COPY --from=maven:3.10-eclipse-temurin-25 /usr/share/maven /opt/maven
COPY --from=python:3.15-bookworm /usr/local /usr/local
ENV PATH=/usr/local/go/bin:/opt/java/bin:/opt/maven/bin:$PATH
# Debian's GCC is too old. This one gets Debian's headers and libraries in place of its own.
RUN ldconfig && micromamba create --yes --quiet --prefix /opt/gcc --override-channels --channel conda-forge gcc=16 \
    && printf '#!/bin/sh\nexec /opt/gcc/bin/gcc --sysroot=/ "$@"\n' >/usr/local/bin/cc && chmod +x /usr/local/bin/cc
# The checkout belongs to the runner's user, and the script runs as root.
RUN git config --system --add safe.directory '*'

# Without a version, the tests get MySQL as a node does.
ARG MYSQL=
RUN [ -z "$MYSQL" ] || micromamba create --yes --quiet --prefix /opt/mysql --override-channels --channel conda-forge \
      "mysql-server=$MYSQL" "mysql-client=$MYSQL"
ENV PHXSQL_MYSQLD=${MYSQL:+/opt/mysql}
