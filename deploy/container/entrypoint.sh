#!/bin/bash
# The entry point of the image. Its arguments are a command of phxsql, or what the official mysql image takes.
case "${1:-}" in
  node) [ $# -gt 1 ] || set -- internal container node ;;
  init | restore) [ "${PHXSQL_COMPOSE:-}" != setup ] || set -- internal container "$@" ;;
  --help | --version | --verbose) ;;
  --*) set -- internal container node "$@" ;;
  mysqld)
    case " $* " in *' --help '* | *' --version '* | *' -V '*) exec "$@" ;; esac
    set -- internal container node "${@:2}"
    ;;
  bash | sh | phxsql | mysql* | /*) exec "$@" ;;
esac
# This tells `phxsql node restart` which process must not end.
export PHXSQL_MAIN_PID=$$
exec phxsql "$@"
