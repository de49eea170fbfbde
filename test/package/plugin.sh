#!/usr/bin/env bash
# A real plug-in in a node of the program, and plug-ins that must be refused in clear words. Usage: plugin.sh HANSE PLUGIN.so
set -euo pipefail
plugin=$2
# shellcheck source=test/cluster/nodes.bash
. "$(dirname "$0")/../cluster/nodes.bash"
"$hanse" node init n --no-passphrase --name n >/dev/null

config() { # config PLUGINS: a node with these plug-ins and an engine of the type tally
  cat >n/config.json <<JSON
{"name": "n", "key_file": "node.key", "listen": ["tls://127.0.0.1:0"], "plugins": [$1],
 "engines": [{"name": "tally", "type": "tally"}]}
JSON
}

cannot_load() { # cannot_load FILE WORDS…: the node does not start, and says these words
  local words
  config "\"$1\""
  for words in "${@:2}"; do refused "$words" timeout 30 "$hanse" node run n/config.json; done
}

altered() { LC_ALL=C sed "s/$1/$2/" "$plugin" >"$work/$3" && ! cmp -s "$plugin" "$work/$3"; }
version=$(LC_ALL=C grep -a -o '^hanse=[0-9.]*' "$plugin" | head -1)
other_version=$(tr 0-9 9 <<<"$version")
altered "^$version\$" "$other_version" version.so
cannot_load "$work/version.so" version.so "it was built for Hanse ${other_version#hanse=}" "this program for ${version#hanse=}" "build the plug-in again"
altered '^caf=\([0-9]*\)$' 'caf=9999' caf.so
cannot_load "$work/caf.so" "it was built for CAF 9999"
altered '^compiler_abi=1' 'compiler_abi=9' abi.so
cannot_load "$work/abi.so" "a compiler with the C++ ABI 9"
altered '^headers=........' 'headers=00000000' headers.so
cannot_load "$work/headers.so" "headers of Hanse with the hash 00000000"
cannot_load "$work/nowhere.so" nowhere.so "No such file"
cannot_load "$work/n/config.json" "this is no plug-in of Hanse"
cp "$plugin" first.so && cp "$plugin" second.so
config '"../first.so", "../second.so"'
refused "second.so" timeout 30 "$hanse" node run n/config.json

config "\"$plugin\""
started n
export HANSE_SOCKET=$work/n/data/control.sock
ask() { "$hanse" send tally --protocol tally/1.0 --body "$1" --expect-reply 2>/dev/null; }
[ "$(ask '["note", {"what": "apples", "many": 3}]')" = '[3]' ] || [ "$(ask '["note", ["apples", 3]]')" = '[3]' ]
ask '["note", ["pears", 2]]'
ask '["all"]' | tee all
grep -q apples all && grep -q pears all
"$hanse" engines
"$hanse" node stop >/dev/null
wait "${nodes[0]}"
