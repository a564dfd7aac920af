#!/bin/sh
# npm's `prepare` script. In a checkout it only provides a new enough Node.js. For an installation from a git URL it also
# builds dist/, because npm does not run `prepack` there.
set -eu
case "$PWD" in
  */_cacache/tmp/git-clone*) ;;
  *) exec sh deploy/newer-node.sh ;;
esac

# npm runs this script twice in its temporary clone: while it installs the clone's dependencies (with this variable set),
# and again before it packs the clone. The second run does the work.
[ -z "${_PACOTE_NO_PREPARE_:-}" ] || exit 0

npm_locally() { npm "$@" --global=false --location=project --ignore-scripts --no-audit --no-fund --prefer-offline; }

# With `npm install -g`, npm 11 passes -g on to the installation of the clone's dependencies (npm/cli#8440). That has two
# effects, and we undo both. First, the clone gets no dependencies.
[ -d node_modules/esbuild ] || npm_locally ci --prefix "$PWD" --include=dev

sh deploy/newer-node.sh
node deploy/build-dist.ts

# Second, the folder into which npm has unpacked our dependencies is replaced by a link to the clone, which is about to
# be deleted.
target="${npm_config_global_prefix:-}/lib/node_modules/phxsql"
if [ -L "$target" ] && [ "$(readlink -f "$target")" = "$(pwd -P)" ]; then
  rm "$target"
  mkdir "$target"
  cp package.json "$target"
  npm_locally install --prefix "$target" --omit=dev --no-package-lock
fi
