#!/bin/sh
# If this machine's Node.js is too old for the sources, downloads Node.js 26 from conda-forge into the cache and links
# it into node_modules/.bin, where npm scripts and npx look first. Nothing in the system changes.
set -eu
is_new_enough() { "$1" bin/check-node.js 2>/dev/null; }

is_new_enough node && exit 0
home="${PHXSQL_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/phxsql}/node-26"
if ! is_new_enough "$home/bin/node"; then
  command -v micromamba >/dev/null || exec node bin/check-node.js
  echo "Downloading Node.js 26 from conda-forge into $home"
  rm -f "$home"/bin/node-*.snapshot
  micromamba create --yes --quiet --prefix "$home" --override-channels --channel conda-forge 'nodejs=26' >/dev/null
fi

# This build has no start-up snapshot, which costs each process a fifth of a second. So Node makes its default one here,
# and node/entry.ts passes it to the processes of a node. They also run without it, so a failure is ignored.
snapshot="$home/bin/node-$("$home/bin/node" --version).snapshot"
if [ ! -e "$snapshot" ]; then
  made="$snapshot.$$"
  { "$home/bin/node" --snapshot-blob="$made" --build-snapshot node:generate_default_snapshot &&
    "$home/bin/node" --snapshot-blob="$made" bin/check-node.js &&
    sync "$made" && mv "$made" "$snapshot"; } >/dev/null 2>&1 || rm -f "$made"
fi

mkdir -p node_modules/.bin
ln -sf "$home/bin/node" node_modules/.bin/node
