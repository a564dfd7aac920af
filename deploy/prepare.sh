#!/bin/sh
# npm's `prepare` script. In a checkout it only provides a new enough Node.js. For an installation from a git URL it
# also builds dist/, because npm does not run `prepack` there.
set -eu
case "$PWD" in
  */_cacache/tmp/git-clone*) ;;
  *) exec sh deploy/newer-node.sh ;;
esac

# npm runs this script twice in its temporary clone: while it installs the clone's dependencies (with this variable
# set), and again before it packs the clone. The second run does the work.
[ -z "${_PACOTE_NO_PREPARE_:-}" ] || exit 0

# With `npm install -g`, npm 11 passes -g on to the installation of the clone's dependencies (npm/cli#8440). That has
# two effects, and we undo both. First, the clone gets no dependencies.
[ -d node_modules/esbuild ] ||
  npm ci --global=false --location=project --prefix "$PWD" --include=dev --ignore-scripts --no-audit --prefer-offline

sh deploy/newer-node.sh
node deploy/build-dist.ts

# Second, the folder that npm is about to unpack us into has become a link to the clone, which will be deleted. Nothing
# was lost with the folder, as long as package.json has bundleDependencies: npm unpacks such a package before it unpacks
# the other dependencies, instead of at the same time.
target="${npm_config_global_prefix:-}/lib/node_modules/phxsql"
if [ -L "$target" ] && [ "$(readlink -f "$target")" = "$(pwd -P)" ]; then
  rm "$target"
  mkdir "$target"
fi
