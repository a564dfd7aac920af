#!/bin/bash
# Inserts rows through the hosts that are named, until the file `stop` appears. It goes to the next host after an error,
# and appends the id and the time in milliseconds of each acknowledged row to the file `ledger`.
hosts=("$@")
at=0
for ((id = 1; id < 100000; id++)); do
  [ -e stop ] && break
  if mysql --defaults-file=client.cnf -h "${hosts[at]}" -e "INSERT INTO shop.orders VALUES ($id)" 2>/dev/null; then
    echo "$id $((${EPOCHREALTIME/./} / 1000))" >>ledger
    sleep 0.1
  else
    at=$(((at + 1) % ${#hosts[@]}))
  fi
done
