# Copies this node's secrets to where the node reads them, and again whenever a Secret changes. The node's own container
# thus never sees the keys of the other nodes, and gets files that only their owner can read.
set -euo pipefail
umask 077
trap exit TERM
node=$((${HOSTNAME##*-} + 1))
copy() { # TARGET SOURCE [SOURCE]
  # A PEM file may lack its last newline.
  { cat "$2"; [ $# = 2 ] || { echo; cat "$3"; }; } > "/etc/phxsql/$1.new"
  mv "/etc/phxsql/$1.new" "/etc/phxsql/$1"
}
copied=
while true; do
  # kubelet writes each version into a new directory, so a key is never mixed with another version's certificate.
  version=$(readlink -f /secrets/..data)
  if [ "$version" != "$copied" ]; then
    cd "$version"
    [ -e "node-$node.pem" ] || { echo "A cluster has at most five pods. Scale the StatefulSet back." >&2; exit 1; }
    copy ca.pem ca.crt
    copy node.pem "node-$node.pem"
    copy admin.pem admin.pem
    if [ -e own.key ]; then
      copy mysql-ca.pem own-ca.crt
      copy mysql.pem own.key own.crt
    else
      copy mysql.pem mysql.pem
    fi
    [ ! -e backup.key ] || copy backup.key backup.key
    copy root.password root.password
    copy secret secret # The startup probe waits for this file, so it comes last.
    cd /
    copied=$version
  fi
  sleep 5 &
  wait $!
done
