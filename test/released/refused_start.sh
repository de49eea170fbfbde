#!/usr/bin/env bash
# A start that is refused for its settings leaves the data of the last release as it was.
# Usage: refused_start.sh HANSE VERSION
released=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/cluster/nodes.bash
. "$released/../cluster/nodes.bash"
tar --no-same-owner -xpf "$released/data-$2.tar.gz"

new_nodes '' other
port=$(grep -o 'tls://127.0.0.1:[0-9]*' other/ready | head -1)
"$hanse" id new --no-passphrase --out open.key >/dev/null
"$hanse" domain create --name open --owner open.key --auth none --introducer "$(value "$(cat other/ready)" ticket)" --out open.json >/dev/null

fingerprint() { find b/data -type f -size +0 -not -name reserve -print0 | sort -z | xargs -0 b2sum; }
before=$(fingerprint)
configure() { printf '{"name": "b", "key_file": "node.key", %s}' "$1" >b/config.json; }
is_refused() { # is_refused TEXT SETTINGS
  configure "$2"
  refused "$1" timeout 30 "$hanse" node run b/config.json
  [ "$(fingerprint)" = "$before" ] || fail "the data has changed: $2"
}

is_refused 'in use' "\"listen\": [\"$port\"]"
is_refused 'nobody can dial' '"listen": ["tls://0.0.0.0:0"]'
is_refused 'control.sock' '"control_socket": "../other/data/control.sock"'
is_refused 'is no socket' '"control_socket": "node.key"'
is_refused 'is no directory' "\"listen\": [\"spool://$work/open.json\"]"
is_refused 'cannot use the mirror' "\"mirror\": \"postgresql:///shop?host=$work\""
is_refused 'no instance' '"domains": [{"advert": "../open.json", "instance": "west"}]'
is_refused 'called labb' '"engines": [{"name": "till", "type": "calculator", "callers": {"members_of": "labb"}}]'
is_refused 'peers' '"peers": ["no ticket"]'
is_refused 'open to everybody' '"domains": [{"advert": "../open.json", "psk_file": "../lab.psk"}]'
is_refused 'no engine type is called abacus' '"engines": [{"name": "till", "type": "abacus"}]'
is_refused 'handler_callers names' '"engines": [{"name": "till", "type": "calculator", "handler_callers": {"root": {"anybody": true}}}]'
configure '"engines": [{"name": "till", "type": "calculator", "callers": {"members_of": "lab"}}]'
started b
[ "$(fingerprint)" != "$before" ] || fail "a start has not changed the data, so the checks above show nothing"
