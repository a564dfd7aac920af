#!/bin/sh
# Runs before the package is removed or upgraded. A removal, which dpkg calls "remove" and rpm "0", stops the node
# cleanly while its program is still there.
set -e

case "$1" in
  remove | 0) if [ -d /run/systemd/system ]; then systemctl stop 'phxsql@*.service'; fi ;;
esac
