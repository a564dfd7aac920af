#!/bin/bash
# Loads the time zones and runs the files in its arguments, for cli/container/init-scripts.ts. One shell runs them all,
# because a script that is not executable is sourced, and may set variables for later ones. It writes the name of each
# step to the file $PHXSQL_STEP_FILE, which it empties at the end.
set -eo pipefail
shopt -s nullglob

# Scripts that were written for the official image use these names.
docker_process_sql() {
  command mysql --defaults-extra-file="$MYSQL_HOME/root.cnf" --comments ${MYSQL_DATABASE:+"--database=$MYSQL_DATABASE"} "$@"
}
mysql=(docker_process_sql)
mysql_note() { echo "$*"; }
mysql_warn() { echo "warning: $*" >&2; }
mysql_error() { echo "$*" >&2; exit 1; }

phxsql_begin() {
  echo "Running $1"
  printf %s "$1" > "$PHXSQL_STEP_FILE"
}

phxsql_unpack() {
  case "${1##*.}" in
    sql) cat ;;
    gz) gzip -d ;;
    bz2) bzip2 -d ;;
    xz) xz -d ;;
    zst) zstd -d ;;
  esac < "$1"
}

docker_process_init_files() {
  local file
  for file; do
    if [[ $file =~ \.sql(\.(gz|bz2|xz|zst))?$ ]]; then
      phxsql_begin "$file"
      phxsql_unpack "$file" | docker_process_sql
    elif [[ $file == *.sh ]]; then
      phxsql_begin "$file"
      if [ -x "$file" ]; then "$file"; else source "$file"; fi
      # A sourced script must not make us overlook the failure of a later one.
      set -eo pipefail
    else
      mysql_warn "$file is ignored, because it is neither a shell script nor an SQL file."
    fi
  done
}

if [ -z "${MYSQL_INITDB_SKIP_TZINFO:-}" ]; then
  phxsql_begin mysql_tzinfo_to_sql
  # It warns of each file there that is not a time zone.
  mysql_tzinfo_to_sql /usr/share/zoneinfo 2> /dev/null | docker_process_sql --database=mysql
fi
docker_process_init_files "$@"
: > "$PHXSQL_STEP_FILE"
