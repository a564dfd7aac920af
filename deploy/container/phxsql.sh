#!/bin/bash
# The image's `phxsql`. It finds the node's files for the entry point and for `docker exec` alike. cli/container/places.ts
# knows the same paths.
has_files() { [ -d "$1" ] && [ -n "$(ls -A -I lost+found "$1" 2> /dev/null)" ]; }
default_config=/etc/phxsql/node.toml
config=${PHXSQL_CONFIG:-$default_config}

# Data that is in /var/lib/phxsql already stays there, and so does a data_dir that the user has chosen.
if [ -z "${PHXSQL_DATA_DIR:-}" ] && grep -q ' /var/lib/mysql ' /proc/self/mountinfo &&
  ! has_files /var/lib/phxsql/mysql && ! has_files /var/lib/phxsql/store &&
  { [ ! -e "$config" ] || grep -Eq "^data_dir *= *.?/var/lib/(phxsql|mysql/phxsql-node)/?[\"']" "$config"; }; then
  export PHXSQL_DATA_DIR=/var/lib/mysql/phxsql-node
fi

# With --read-only or --user, a single node cannot write its configuration into the image.
if [ "$config" = $default_config ] && [ ! -e "$config" ] && [ ! -w /etc/phxsql ] &&
  ! grep -q ' /etc/phxsql[ /]' /proc/self/mountinfo; then
  export PHXSQL_CONFIG=${PHXSQL_DATA_DIR:-/var/lib/phxsql}/single/node.toml
fi
if [ ! -w "${TMPDIR:-/tmp}" ] && mkdir -p -m 0700 /var/lib/phxsql/scratch 2> /dev/null; then
  export TMPDIR=/var/lib/phxsql/scratch
fi
exec /usr/lib/phxsql/bin/phxsql.js "$@"
