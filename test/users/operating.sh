#!/usr/bin/env bash
# What an operator relies on: readiness, a taken port, log rotation, a reloaded configuration, a deleted data directory.
# Usage: operating.sh HANSE
set -euo pipefail
command -v curl >/dev/null || { echo "skipped: there is no curl"; exit 77; }
# shellcheck source=test/cluster/nodes.bash
. "$(dirname "$0")/../cluster/nodes.bash"

"$hanse" node init n --no-passphrase --name n >/dev/null
other=$("$hanse" id new --no-passphrase --out other.key --json | grep -o 'hk1[a-z0-9]*')
port=$((20000 + RANDOM))
while (exec 3<>/dev/tcp/127.0.0.1/$port) 2>/dev/null; do port=$((20000 + RANDOM)); done # somebody listens there
config() { # config TRUST LINKS
  cat >n/config.json <<JSON
{"name": "n", "key_file": "node.key", "listen": ["tls://127.0.0.1:0"], "log": {"file": "n.log"}, "control_socket": "../control",
 "metrics": {"port": $port}, "trust": {"$other": $1}, "limits": {"links": $2}}
JSON
}
config 100 500
"$hanse" node run n/config.json >ready 2>err </dev/null &
node=$!
until_says "ready;" cat ready
[ "$(curl -s "http://127.0.0.1:$port/readyz")" = ready ]
curl -s "http://127.0.0.1:$port/metrics" | grep -q '^hanse_links'

# A second node cannot have the port, and says so.
"$hanse" node init m --no-passphrase --name m >/dev/null
sed 's/"node.key"/"..\/m\/node.key"/; s/"n.log"/"m.log"/; s/..\/control/..\/other_control/' n/config.json >m/config.json
! "$hanse" node run m/config.json >out 2>&1 </dev/null || fail "two nodes on one port"
says "port $port of 127.0.0.1 is in use" cat out

# SIGHUP opens the log anew and applies what can be applied.
mv n/n.log n/old.log
config 50 400
kill -HUP $node
until_says 'in effect now: ["trust"]' cat err
until_says 'after a restart: ["limits"]' cat err
[ -e n/n.log ] || fail "the log file was not opened anew"

# A node whose data directory is gone must not go on as if it kept anything.
mv n/data gone
HANSE_SOCKET=control "$hanse" trust "$other" 10 >out 2>&1 || true # something to write
wait $node && fail "it went on without its data" || true
says "was deleted or moved" cat err
echo "readiness, reload and a lost data directory are noticed"
