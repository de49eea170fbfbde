#!/usr/bin/env bash
# Circuits in real processes: nodes that reach nothing but a relay are full members of a domain (circuits.json), and a relay
# that was not told to forward refuses and says so. Usage: circuits.sh HANSE
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/../nodes.bash"
"$hanse" cluster run "$here/circuits.json"

new_nodes ', "schemes": ["tls", "circuit"]' relay
through=", \"relay\": {\"through\": [\"$(value "$(cat relay/ready)" identity)\"]}"
for n in a b; do
  "$hanse" node init $n --no-passphrase >/dev/null
  printf '{"name": "%s", "key_file": "node.key", "schemes": ["tls", "circuit"]%s}' $n "$through" >$n/config.json
  started $n
  meets $n relay
done
meets a b
until_says permission_denied grep event=circuit_closed a/log
says permission_denied on relay counters
