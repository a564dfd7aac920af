# One node of a PhxSQL cluster, built from the sources. In the root of a checkout:
#
#   docker build --tag phxsql --file deploy/Dockerfile .
ARG BASE=debian:sid-slim
FROM mambaorg/micromamba:2 AS micromamba

FROM ${BASE} AS system
# A newer series upgrades the data for good, so the build installs this one or fails. Without a tarball, it comes from
# Debian if Debian has it, and otherwise from conda-forge, in the next stage.
ARG MYSQL_SERIES=9.7
# The name of one of Oracle's archives for generic Linux, in the root of the checkout.
ARG MYSQL_TARBALL=
# A Debian mirror to use instead of the one in the base image.
ARG APT_MIRROR=
RUN set -eu; \
    echo "$MYSQL_SERIES" | grep -Eqx '[0-9]+\.[0-9]+' || { echo 'MYSQL_SERIES must be a series, such as 8.4.' >&2; exit 1; }; \
    if [ -n "$APT_MIRROR" ]; then \
      rm -f /etc/apt/sources.list.d/*; echo "deb $APT_MIRROR sid main" > /etc/apt/sources.list; \
    fi; \
    apt-get -o Acquire::Check-Valid-Until=false -o Acquire::Languages=none update; \
    mysql=; \
    if [ -n "$MYSQL_TARBALL" ]; then \
      mysql='libaio1t64 libncurses6 libnuma1'; \
    elif apt-cache policy mysql-server-core | grep -Fq "Candidate: $MYSQL_SERIES."; then \
      mysql='mysql-server-core mysql-client-core'; \
    fi; \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      bzip2 ca-certificates sudo tini tzdata util-linux xz-utils zstd $mysql; \
    # Oracle's mysqld asks for this library by the name that it has outside Debian.
    [ -z "$MYSQL_TARBALL" ] || ln -sf libaio.so.1t64 "$(dirname /usr/lib/*/libaio.so.1t64)/libaio.so.1"; \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/apt /var/log/dpkg.log; \
    # Remove 90 MB of tools that a node does not use. The usual clients and mysql_tzinfo_to_sql stay.
    cd /usr/bin; rm -f myisam* mysql_config_editor mysql_migrate_keyring mysql_secure_installation \
      mysqlimport mysqlshow mysqlslap ibd2sdi innochecksum my_print_defaults perror; \
    groupadd --gid 3306 phxsql; \
    useradd --uid 3306 --gid phxsql --home-dir /var/lib/phxsql --no-create-home --shell /usr/sbin/nologin phxsql

# /runtime receives what the image takes from conda-forge and from the tarball.
FROM system AS tools
COPY --from=micromamba /bin/micromamba /usr/local/bin/
ARG MYSQL_SERIES=9.7
ARG MYSQL_TARBALL=
ARG NODE_VERSION=26.10.0
# COPY needs a file even if there is no tarball.
COPY ${MYSQL_TARBALL:-LICENSE} /tmp/mysql.tar
RUN set -eu; \
    create() { micromamba create --yes --quiet --root-prefix /tmp/conda --override-channels --channel conda-forge --prefix "$@"; }; \
    create /opt/node "nodejs==$NODE_VERSION"; \
    mkdir -p /runtime/node/bin /runtime/node/lib /runtime/licences; \
    cp /opt/node/bin/node /runtime/node/bin; \
    cp $(ldd /opt/node/bin/node | grep -o '/opt/node/[^ ]*') /runtime/node/lib; \
    # This build has no start-up snapshot, which would cost each process a fifth of a second (node/entry.ts).
    /runtime/node/bin/node --snapshot-blob=/runtime/node/bin/node.snapshot --build-snapshot node:generate_default_snapshot; \
    if [ -n "$MYSQL_TARBALL" ]; then \
      mkdir /opt/mysql; tar -xf /tmp/mysql.tar -C /opt/mysql --strip-components=1 --no-same-owner; \
      [ -x /opt/mysql/bin/mysqld ] || { echo "$MYSQL_TARBALL has no bin/mysqld. Take the archive for generic Linux." >&2; exit 1; }; \
      rm -rf /opt/mysql/bin/mysqld-debug /opt/mysql/lib/plugin/debug; \
    elif ! command -v mysqld; then \
      create /opt/mysql "mysql-server=$MYSQL_SERIES" "mysql-client=$MYSQL_SERIES" || { \
        echo "Debian has no MySQL $MYSQL_SERIES, and conda-forge did not provide it. Keep the series if you have data," \
          "and name Oracle's archive of it in PHXSQL_MYSQL_TARBALL (docs/DOCKER.md)." >&2; exit 1; }; \
    fi; \
    if [ -d /opt/mysql ]; then \
      rm -rf /opt/mysql/include /opt/mysql/lib/*.a; mv /opt/mysql /runtime; ln -s /runtime/mysql /opt/mysql; \
    fi; \
    for found in $(find /tmp/conda -path '*/info/licenses'); do \
      cp -r "$found" "/runtime/licences/$(basename "${found%/info/licenses}")"; \
    done; \
    rm -rf /tmp/conda /tmp/mysql.tar /opt/node/include

FROM tools AS build
ENV PATH=/opt/node/bin:$PATH:/opt/mysql/bin NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt
WORKDIR /src
COPY package.json package-lock.json ./
# Of the development tools, the build needs only esbuild. The versions are those of the lock file.
RUN npm pkg set --json 'devDependencies={"esbuild":"*"}' && npm ci --ignore-scripts --no-audit --no-fund && \
    rm -rf ~/.npm /tmp/* node_modules/@*/*/dist-types
COPY . .
ARG MYSQL_SERIES=9.7
ARG MYSQL_TARBALL=
RUN node deploy/image-mysql.ts "$(command -v mysqld)" "$MYSQL_SERIES" "$MYSQL_TARBALL"
RUN node --eval "require('./deploy/app-files.ts').buildApp('/app')" && chmod -R a+rX /app && chmod -R 0755 deploy/container

FROM system
COPY --from=tools /runtime /opt
RUN set -eu; \
    ln -s /opt/node/bin/node /usr/bin/node; \
    ln -s /usr/libexec/phxsql/phxsql.sh /usr/local/bin/phxsql; \
    # mysqld's socket is private, so `mysql -h localhost` goes to port 3306. As in the official image, the default user
    # is root, and a dump has no GTIDs, for which it would need more privileges.
    printf '[client]\nprotocol=tcp\nuser=root\n[mysqldump]\nset-gtid-purged=OFF\n' > /etc/my.cnf; \
    printf 'Defaults !fqdn, !use_pty, !syslog\nphxsql ALL = (root) NOPASSWD: /usr/libexec/phxsql/own-volumes.sh\n' > /etc/sudoers; \
    rm -rf /etc/mysql/conf.d; mkdir -p /docker-entrypoint-initdb.d /etc/mysql/conf.d; \
    # Empty volumes take their owner and mode from these directories.
    install -d -o phxsql -g phxsql -m 1777 /var/lib/phxsql /var/lib/mysql; \
    install -d -o phxsql -g phxsql -m 0700 /var/cache/phxsql /etc/phxsql /passwords /backups /setup \
      $(seq -f /setup/node-%g 9)

ENV PHXSQL_IN_CONTAINER=1 PHXSQL_CONFIG=/etc/phxsql/node.toml PHXSQL_CACHE=/var/cache/phxsql PATH=$PATH:/opt/mysql/bin
USER phxsql
WORKDIR /var/lib/phxsql
VOLUME /var/lib/phxsql
# The read-write port with its two numbers, the read-only and statement-aware ports; HTTP; the dump port for CDC, backups
# and your own replicas; and RPC and mysqld, which are only for the other nodes.
EXPOSE 3306 54321 54322 54323 18080 6000 17000 11111
# SIGTERM stops the node cleanly: a master switches over, and mysqld shuts down.
STOPSIGNAL SIGTERM
# With `[http] tls = true`, replace or disable this check. A first start may have to run scripts or copy the data.
HEALTHCHECK --interval=5s --timeout=5s --start-period=10m --retries=3 CMD ["bash", "/usr/libexec/phxsql/health.sh"]
# tini reaps the processes whose parent has died.
ENTRYPOINT ["tini", "--", "bash", "/usr/libexec/phxsql/entrypoint.sh"]
CMD ["node"]

COPY --from=build /src/deploy/container /usr/libexec/phxsql
COPY --from=build /app /usr/lib/phxsql
