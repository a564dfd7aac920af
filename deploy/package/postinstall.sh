#!/bin/sh
# Runs after the .deb or the .rpm is installed or upgraded. It starts and restarts nothing, because the nodes of a
# cluster must restart one at a time.
set -e

getent group phxsql >/dev/null || groupadd --system phxsql
getent passwd phxsql >/dev/null ||
  useradd --system --gid phxsql --home-dir /var/lib/phxsql --no-create-home --shell /usr/sbin/nologin phxsql
[ -e /var/lib/phxsql ] || install -d -o phxsql -g phxsql -m 0700 /var/lib/phxsql

# MySQL's AppArmor profile includes this local file. It is also written if MySQL is not installed yet.
rules=/usr/share/phxsql/apparmor.rules
local_rules=/etc/apparmor.d/local/usr.sbin.mysqld
if [ -e $rules ]; then
  mkdir -p "${local_rules%/*}"
  if ! grep -qsF $rules $local_rules; then
    if [ -s $local_rules ] && [ -n "$(tail -c 1 $local_rules)" ]; then echo >>$local_rules; fi
    echo "include if exists \"$rules\"" >>$local_rules
  fi
  if grep -qs '^/usr/sbin/mysqld ' /sys/kernel/security/apparmor/profiles; then
    apparmor_parser --replace --skip-read-cache --write-cache /etc/apparmor.d/usr.sbin.mysqld ||
      echo "phxsql: MySQL's AppArmor profile could not be reloaded, so it may keep mysqld from the node's files." >&2
  fi
fi

# The module is also installed while SELinux is disabled, so that the host is ready for it.
module=/usr/share/phxsql/phxsql.cil
if [ -e $module ] && [ -e /etc/selinux/config ] && command -v semodule >/dev/null; then
  { semodule --priority 200 --install $module && restorecon -R /var/lib/phxsql; } ||
    echo 'phxsql: The SELinux module could not be set up, so logrotate may not rotate the slow query log.' >&2
fi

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
