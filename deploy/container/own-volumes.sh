#!/bin/bash
# Gives the data folders to the user phxsql, because Docker creates a host folder as root. It is all that runs as root.
# The data of the official image keeps its owner, unless the argument is `adopt` and the data passes the checks.
set -eu
export PATH=/usr/sbin:/usr/bin:/opt/mysql/bin
cd /
if [ "$1" = adopt ] && [ -e /var/lib/mysql/ibdata1 ]; then
  # Nothing that the user phxsql can write may be loaded here.
  env -i PATH=$PATH NODE_DISABLE_COMPILE_CACHE=1 /usr/lib/phxsql/bin/phxsql.js internal container check-volume || exit 65
  chown -R -h phxsql: /var/lib/mysql
fi
for folder in /var/lib/mysql /var/lib/phxsql; do
  if [ ! -e $folder/ibdata1 ] && grep -q " $folder " /proc/self/mountinfo; then chown phxsql: $folder; fi
done
