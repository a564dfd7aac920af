#!/bin/sh
# Runs after the package is removed, purged or upgraded. The data, the configuration and their owner always stay.
set -e

# These undo what postinstall.sh has done for AppArmor and SELinux.
local_rules=/etc/apparmor.d/local/usr.sbin.mysqld
if [ "$1" = remove ] && [ -e $local_rules ]; then
  sed -i --follow-symlinks '\|"/usr/share/phxsql/apparmor.rules"|d' $local_rules
  if grep -qs '^/usr/sbin/mysqld ' /sys/kernel/security/apparmor/profiles; then
    apparmor_parser --replace --skip-read-cache --write-cache /etc/apparmor.d/usr.sbin.mysqld || true
  fi
fi
if [ "$1" = 0 ] && semodule --priority 200 --remove phxsql 2>/dev/null; then restorecon -R /var/lib/phxsql || true; fi

case "$1" in
  purge | 0)
    rm -f /etc/systemd/system/multi-user.target.wants/phxsql@*.service
    echo 'phxsql: The data in /var/lib/phxsql and the configuration in /etc/phxsql were kept.'
    ;;
esac
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
