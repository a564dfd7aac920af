# One node of a PhxSQL cluster. Build it with `npm run image`, which puts the compiled program and the packages that it
# needs into app/. MySQL and Node.js come from Debian.
ARG BASE=debian:sid-slim
FROM ${BASE}

# A Debian mirror to use instead of the one in the base image.
ARG APT_MIRROR=
RUN set -eu; \
    if [ -n "$APT_MIRROR" ]; then \
      rm -f /etc/apt/sources.list.d/*; echo "deb $APT_MIRROR sid main" > /etc/apt/sources.list; \
    fi; \
    apt-get -o Acquire::Check-Valid-Until=false -o Acquire::Languages=none update; \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      ca-certificates mysql-server-core mysql-client-core nodejs tini util-linux; \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/apt /var/log/dpkg.log; \
    # Remove 90 MB of tools that a node does not use. The usual clients and mysql_tzinfo_to_sql stay.
    cd /usr/bin; rm -f myisam* mysql_config_editor mysql_migrate_keyring mysql_secure_installation \
      mysqlimport mysqlshow mysqlslap ibd2sdi innochecksum my_print_defaults perror; \
    groupadd --gid 3306 phxsql; \
    useradd --uid 3306 --gid phxsql --home-dir /var/lib/phxsql --no-create-home --shell /usr/sbin/nologin phxsql; \
    # Empty volumes take their owner and mode from these directories.
    install -d -o phxsql -g phxsql -m 0700 /var/lib/phxsql /var/cache/phxsql /etc/phxsql /setup; \
    for i in 1 2 3 4 5 6 7 8 9; do install -d -o phxsql -g phxsql -m 0700 "/setup/node-$i"; done

COPY app /usr/lib/phxsql
RUN ln -s /usr/lib/phxsql/bin/phxsql.js /usr/local/bin/phxsql

ENV PHXSQL_CONFIG=/etc/phxsql/node.toml PHXSQL_CACHE=/var/cache/phxsql
USER phxsql
WORKDIR /var/lib/phxsql
VOLUME /var/lib/phxsql
# The read-write, read-only and statement-aware ports; HTTP; the dump port for CDC, backups and your own replicas; and
# RPC and mysqld, which are only for the other nodes.
EXPOSE 54321 54322 54323 18080 6000 17000 11111
# SIGTERM stops the node cleanly: a master switches over, and mysqld shuts down.
STOPSIGNAL SIGTERM
# The node is healthy when it serves in its role. With `[http] tls = true`, replace or disable this check. It uses only
# bash, because starting Node.js for each check took 2% of a core.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 \
  CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/18080 && printf 'GET /ready HTTP/1.0\\r\\n\\r\\n' >&3 && read -r _ code _ <&3 && [ \"$code\" = 200 ]"]
# tini reaps the processes whose parent has died.
ENTRYPOINT ["tini", "--", "phxsql"]
CMD ["node"]
