#!/bin/bash
# Passes when the node serves in its role. It uses only bash, because starting Node.js for each check took 2% of a core.
set -e
# cli/container/vote.ts writes this file.
if [ -e /dev/shm/phxsql-awaits-vote ]; then
  echo 'This node has no vote yet.'
  exit 1
fi
exec 3<>/dev/tcp/127.0.0.1/18080
printf 'GET /ready HTTP/1.0\r\n\r\n' >&3
read -r _ code _ <&3
[ "$code" = 200 ]
