#!/bin/bash
# The entry point of the image. Its arguments are a command of phxsql, or what the official mysql image takes.
case "${1:-}" in
  node) [ $# -gt 1 ] || set -- internal container node ;;
  init | restore) [ "${PHXSQL_COMPOSE:-}" != setup ] || set -- internal container "$@" ;;
  return-volume) set -- internal container "$@" ;;
  --help | --version | --verbose) ;;
  --*) set -- internal container node "$@" ;;
  mysqld)
    case " $* " in *' --help '* | *' --version '* | *' -V '*) exec "$@" ;; esac
    set -- internal container node "${@:2}"
    ;;
  bash | sh | phxsql | mysql* | /*) exec "$@" ;;
esac

# With --no-new-privs, neither the node nor mysqld can use sudo.
run=(setpriv --no-new-privs)
if [ "${1:-} ${2:-}" = 'internal container' ]; then
  wish=keep
  case "${PHXSQL_ADOPT:-}" in 1 | true | yes) wish=adopt ;; esac
  # If a folder stays out of reach, the node says so. Status 65 means that the checks have refused the adoption.
  if [ $UID = 0 ] && [ $wish = adopt ]; then
    /usr/libexec/phxsql/own-volumes.sh adopt
    [ $? != 65 ] || exit 1
    run+=(--reuid phxsql --regid phxsql --clear-groups)
  elif [ $UID = 3306 ] && grep -q '^NoNewPrivs:.0' /proc/self/status &&
    { [ $wish = adopt ] || [ ! -w /var/lib/mysql ] || [ ! -w /var/lib/phxsql ]; }; then
    sudo -n /usr/libexec/phxsql/own-volumes.sh $wish
    [ $? != 65 ] || exit 1
  fi
  # The image leaves this folder open for any --user.
  if [ -O /var/lib/phxsql ] && [ -k /var/lib/phxsql ]; then chmod 00700 /var/lib/phxsql; fi
fi
# This tells `phxsql node restart` which process must not end.
export PHXSQL_MAIN_PID=$$
exec "${run[@]}" phxsql "$@"
