#!/bin/sh
# Runs after the .deb or the .rpm is installed or upgraded. It starts and restarts nothing, because the nodes of a
# cluster must restart one at a time.
set -e

getent group phxsql >/dev/null || groupadd --system phxsql
getent passwd phxsql >/dev/null ||
  useradd --system --gid phxsql --home-dir /var/lib/phxsql --no-create-home --shell /usr/sbin/nologin phxsql
[ -e /var/lib/phxsql ] || install -d -o phxsql -g phxsql -m 0700 /var/lib/phxsql

for earlier in /etc/systemd/system/phxsql@.service /usr/local/bin/phxsql; do
  if [ -e "$earlier" ]; then echo "phxsql: $earlier hides the file of this package. Remove it." >&2; fi
done

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  if systemctl --quiet is-active 'phxsql@*.service'; then
    echo 'phxsql: The node was not restarted. Restart it soon, while the other nodes are healthy, with:'
    echo '  phxsql node restart --config /etc/phxsql/node.toml'
  fi
fi
