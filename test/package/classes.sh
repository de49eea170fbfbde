#!/usr/bin/env bash
# Classes in the projects of users, built with GCC: reflection, and plug-ins with types of one name.
# Usage: classes.sh PREFIX WORK CAF
set -euo pipefail
prefix=$1 build=$2 caf=$3
rm -rf "$build"
cmake -S "$(dirname "$0")/classes" -B "$build" -G Ninja -DCMAKE_CXX_COMPILER=g++ -DCMAKE_CXX_FLAGS=-O0 \
  -DCMAKE_PREFIX_PATH="$prefix;$caf" >/dev/null
cmake --build "$build"
"$build/reflection"

# shellcheck source=test/cluster/nodes.bash
. "$(dirname "$0")/../cluster/nodes.bash" "$prefix/bin/hanse"
engines='{"name": "numbers", "type": "numbers"}, {"name": "words", "type": "words"}, {"name": "tally", "type": "tally"}'
new_nodes ", \"plugins\": [\"$build/numbers.so\", \"$build/words.so\"], \"engines\": [$engines]" n
call() { on n send "$1" --protocol "$1/1.0" --body "$2" --expect-reply | tr -d ' \n'; }
says '[[[1,2,3,4],[1,2,3,4]]]' call numbers '["twice", [1, 2, 3, 4]]'
says '[[["tea"],["tea"]]]' call words '["twice", {"word": "tea"}]'
says '[2]' call numbers '["count_two"]'
says '[2]' call words '["count_two"]'
says 'lot{word: text}' on n engine describe words
