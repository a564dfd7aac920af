#!/bin/sh
# Runs after the package is removed, purged or upgraded. The data, the configuration and their owner always stay.
set -e

case "$1" in
  purge | 0)
    rm -f /etc/systemd/system/multi-user.target.wants/phxsql@*.service
    echo 'phxsql: The data in /var/lib/phxsql and the configuration in /etc/phxsql were kept.'
    ;;
esac
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
