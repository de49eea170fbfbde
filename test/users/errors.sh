#!/usr/bin/env bash
# Makes users' mistakes for real, and checks that the program says what happened and what to do.
# Usage: errors.sh HANSE [--show]   --show prints what each mistake is answered with, and checks nothing
set -euo pipefail
show=${2:-}
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/cluster/nodes.bash
. "$(dirname "$0")/../cluster/nodes.bash"
trap '! mountpoint -q "$work/full" 2>/dev/null || umount "$work/full"; clean' EXIT
tried=0 failed=0

# mistake TEXT… -- COMMAND…: the command has to fail, and to say each text.
mistake() {
  local texts=() status=0 said text
  while [ "$1" != -- ]; do texts+=("$1") && shift; done
  shift
  said=$(timeout 40 "$@" 2>&1 </dev/null) || status=$?
  said=${said//$work\//}
  printf '%s\0%s\0' "$*" "$said" >>"$work/transcript"
  tried=$((tried + 1))
  if [ "$show" ]; then printf -- '--- %s (status %s)\n%s\n' "$*" "$status" "$said"; return; fi
  [ "$status" != 0 ] && [ "$status" != 124 ] || { echo "$*: exit status $status"; failed=$((failed + 1)); }
  for text in "${texts[@]}"; do
    [[ $said == *"$text"* ]] || { printf '%s: does not say: %s\nbut: %s\n' "$*" "$text" "$said"; failed=$((failed + 1)); }
  done
}

new_node() { "$hanse" node init "$1" --no-passphrase --name "$1" "${@:2}" >/dev/null; }
config() { cat >"$1/config.json"; }  # config NODE <<JSON

# Keys and passphrases.
new_node keys
chmod 644 keys/node.key
mistake 'keys/node.key: a file with a secret must be accessible to its owner only' 'chmod 600' -- "$hanse" node run keys/config.json
rm keys/node.key
mistake 'keys/node.key' 'No such file' 'hanse id new --out' -- "$hanse" node run keys/config.json
printf 'right\n' >right && printf 'wrong\n' >wrong && chmod 600 right wrong
"$hanse" id new --out keys/node.key --passphrase-file right >/dev/null
mistake 'wrong_passphrase: keys/node.key' 'passphrase_file in the configuration or HANSE_PASSPHRASE' -- env HANSE_PASSPHRASE=wrong "$hanse" node run keys/config.json
mistake 'wrong_passphrase: keys/node.key' '--passphrase-file or HANSE_PASSPHRASE' -- "$hanse" id show keys/node.key --check --passphrase-file wrong
mistake 'a passphrase is needed, and there is no terminal' 'HANSE_PASSPHRASE' -- setsid "$hanse" node run keys/config.json
chmod 644 right
mistake 'right: others can read it' 'chmod 600 right' -- "$hanse" id new --out other.key --passphrase-file right
printf 'not a key\n' >bad.key && chmod 600 bad.key
mistake 'neither a key file nor a group file' 'hanse id new' -- "$hanse" id show bad.key
mistake 'bad.key: already_exists' 'Nothing is overwritten' -- "$hanse" id new --no-passphrase --out bad.key
mistake 'keys/config.json: already exists' 'Nothing is overwritten' -- "$hanse" node init keys --no-passphrase

# OpenSSL's FIPS mode.
printf '%s\n' 'openssl_conf = init' '[init]' 'alg_section = algorithms' '[algorithms]' 'default_properties = fips=yes' >fips.cnf
new_node fips
in_fips_mode=('OpenSSL is in FIPS mode' 'OPENSSL_CONF=/dev/null' -- env OPENSSL_CONF="$PWD/fips.cnf" "$hanse")
mistake "${in_fips_mode[@]}" node run fips/config.json
chmod 600 right
mistake "${in_fips_mode[@]}" id new --out fips.key --passphrase-file right
mistake "${in_fips_mode[@]}" id show keys/node.key --check --passphrase-file right

# Configuration.
new_node c
mistake 'nowhere/config.json: No such file' 'hanse node init DIR' -- "$hanse" node run nowhere/config.json
config c <<<'{"name": "c", "key_file": "node.key", "listn": []}'
mistake 'c/config.json:1: listn: unknown key; did you mean "listen"?' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": }'
mistake 'c/config.json:1: not valid JSON' "unexpected '}'" -- "$hanse" node run c/config.json
config c <<<$'{"name": "caf\xe9", "key_file": "node.key"}'
mistake 'c/config.json:1: not valid JSON' 'save the file as UTF-8' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": "node.key", "allow_private": "yes"}'
mistake 'allow_private: expected true or false, found the text "yes"' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": "node.key", "listen": ["127.0.0.1:7480"]}'
mistake 'listen[0]: expected an address like "tls://0.0.0.0:7480"' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": "node.key", "listen": ["tls://::1:7480"]}'
mistake 'an IPv6 address needs brackets' -- "$hanse" node run c/config.json
mistake 'an IPv6 address needs brackets' '[ADDRESS]:PORT' -- "$hanse" node init bare --no-passphrase --relay-at fd00::1
config c <<<'{"name": "c", "key_file": "node.key", "listen": ["tls://0.0.0.0:0"]}'
mistake 'listens on all addresses' 'advertise' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": "node.key", "listen": ["tls://9.9.9.9:0"]}'
mistake '9.9.9.9' 'Cannot assign requested address' 'Listen on an address of this machine' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": "node.key", "engines": [{"name": "e", "type": "calculater"}]}'
mistake 'no engine type is called calculater; there are: ' 'calculator' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": "node.key", "engines": [{"name": "e", "type": "echo"}, {"name": "e", "type": "echo"}]}'
mistake 'another engine is called "e" already' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": "node.key", "peers": ["hticket1qqqq"]}'
mistake 'peers[0]: expected a ticket as' 'hanse node status' -- "$hanse" node run c/config.json
config c <<<'{"name": "c", "key_file": "node.key", "plugins": ["mine.so"]}'
mistake 'mine.so' 'No such file' -- "$hanse" node run c/config.json
cp /bin/true c/mine.so
mistake 'mine.so: this is no plug-in of Hanse' 'docs/guide/plugins.md' -- "$hanse" node run c/config.json

# State on disk.
config c <<<'{"name": "c", "key_file": "node.key"}'
mkdir -p c/data && chmod 755 c/data
mistake 'c/data: is open to others' 'chmod 700 c/data' -- "$hanse" node run c/config.json
chmod 700 c/data && printf 'garbage, not a database, and more of it\n' >c/data/node.db && chmod 600 c/data/node.db
mistake 'c/data/node.db' 'not a database' 'put a backup back' -- "$hanse" node run c/config.json
rm -rf c/data
mkdir full
if mount -t tmpfs -o size=64k tmpfs full 2>/dev/null; then
  dd if=/dev/zero of=full/ballast bs=1k count=64 2>/dev/null || true
  config c <<<"{\"name\": \"c\", \"key_file\": \"node.key\", \"data_dir\": \"$work/full/data\"}"
  mistake 'database or disk is full' 'Free space on that disk' -- "$hanse" node run c/config.json
  umount full
else
  echo "not tried, as it takes root: the disk is full"
fi

# A running node.
new_node a && new_node b
started a
a=$(cat a/ready)
port=$(grep -o 'tls://127.0.0.1:[0-9]*' a/ready | head -1)
mistake 'no node answers at b/data/control.sock; start one with' 'hanse node run' '--socket' -- "$hanse" --socket b/data/control.sock node status
mistake 'is another node running on this data directory?' 'hanse node stop' -- "$hanse" node run a/config.json
new_node d --listen "$port"
mistake 'is in use; choose another port, or 0 for a free one' -- "$hanse" node run d/config.json
export HANSE_SOCKET=a/data/control.sock
ticket=$(value "$a" ticket)
mistake "this is the node's own ticket" -- "$hanse" add "$ticket"
mistake 'bad_checksum' 'copy it again' -- "$hanse" add "${ticket:0:40}q${ticket:41}q"
mistake 'has been connected to this one' 'give the ticket' -- "$hanse" add "$("$hanse" --json id new --no-passphrase --out y.key | grep -o 'hk1[a-z0-9]*' | head -1)"
mistake 'no engine, node, domain or topic called nobody is known here; see' 'hanse engines' -- "$hanse" send nobody --protocol echo/1.0 --body '["hi"]' --expect-reply
mistake 'no_route' 'hanse add TICKET' -- "$hanse" send "$("$hanse" --json id new --no-passphrase --out x.key | grep -o 'hk1[a-z0-9]*' | head -1)" --protocol echo/1.0 --body '["hi"]' --expect-reply
mistake 'bad_checksum' 'copy it again' -- "$hanse" ping "$(value "$a" identity | sed 's/^\(.\{20\}\)\(.*\)\(.\)$/\1\3\2/')"
mistake 'unsupported_protocol' 'hanse engines' -- "$hanse" send echo --protocol calculator/1.0 --body '["hi"]' --expect-reply
mistake 'unsupported_version' 'hanse engines' -- "$hanse" send echo --protocol echo/2.0 --body '["hi"]' --expect-reply
mistake 'schema_mismatch' 'JSON list' -- "$hanse" send echo --protocol echo/1.0 --body '[1, 2, 3]' --expect-reply
mistake "--body is a JSON list with the handler's arguments" -- "$hanse" send echo --protocol echo/1.0 --body 'hi' --expect-reply
mistake 'no topic called weather is known here; see' 'hanse topic list' -- "$hanse" pub weather --body '["x"]'
mistake 'an event is a JSON list' -- "$hanse" pub weather --body x
mistake 'name a topic, or give --domain and --tag' -- "$hanse" sub
mistake 'no domain called lab is known here; see' 'hanse domain status' -- "$hanse" topic create --key a/node.key --domain lab
mistake 'this node is in no domain; enter one with' 'hanse domain join' -- "$hanse" put right
mistake 'no domain called lab is known here; see' 'hanse domain status' -- "$hanse" put right --domain lab
mistake 'one begins with urn:eris:' -- "$hanse" get urn:eris:abc -o x.out
mistake 'such as 7d' -- "$hanse" put right --lease soon
mistake 'not_found' 'nothing.txt' -- "$hanse" put nothing.txt
mistake 'cannot write to standard output' -- sh -c '"$0" node status >/dev/full' "$hanse"
mistake 'a name is not UTF-8' -- "$hanse" node init x --no-passphrase --name $'caf\xe9'
mistake 'no engine type is called calculater; there are: ' -- "$hanse" engine spawn e --type calculater
mistake 'there is no command' 'did you mean' -- "$hanse" engin
mistake '--protocol is required' '--help' -- "$hanse" send echo
started b
"$hanse" add "$(value "$(cat b/ready)" ticket)" >/dev/null
"$hanse" ping b >/dev/null || true
mistake 'permission_denied' '"operators"' -- "$hanse" top --interval 0.2 --node b
kill -9 "${nodes[-1]}" && wait "${nodes[-1]}" 2>/dev/null || true
mistake 'cannot ping' 'hanse peers' -- "$hanse" ping b --timeout 3000
cat >cluster.json <<<'{"name": "x", "nodes": [{"name": "a"}], "steps": [{"do": "cal"}]}'
mistake 'no node answers at nowhere/control.sock' 'hanse node run' -- "$hanse" top --interval 0.2 --socket nowhere/control.sock
mistake 'no node is in keys' 'hanse cluster run --keep' -- "$hanse" top --cluster keys
mistake 'of 127.0.0.1 is in use' '--port 0' -- "$hanse" dashboard --port "${port##*:}"
mistake 'cluster.json:1' 'cal' -- "$hanse" cluster run cluster.json

[ -z "$show" ] || exit 0
if command -v python3 >/dev/null; then
  python3 -B "$here/advice.py" "$hanse" "$work/transcript" || failed=$((failed + 1))
else
  echo "not checked, as it takes python3: advice names only what exists"
fi
echo "$tried mistakes tried, $failed wrong"
[ "$failed" = 0 ]
