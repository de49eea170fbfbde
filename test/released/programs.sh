#!/usr/bin/env bash
# What the manual of the last release shows works with today's installation: its examples, templates, snippets, scenarios and
# commands. upgrade_steps.patch first gives them the changes that CHANGELOG.md asks of users. A file that is the same today is
# left out, because another test runs it. Usage: programs.sh PREFIX WORK CAF CXX BUILD
set -euo pipefail
# shellcheck source=test/released/releases.bash
. "$(dirname "$0")/releases.bash"
# shellcheck source=test/cluster/python/python.bash
. "$repository/test/cluster/python/python.bash"
prefix=$1 release=$2 caf=$3 cxx=$4 build=$5
export PYTHONPATH=$prefix/lib/python3/dist-packages HANSE_PROGRAM=$prefix/bin/hanse
rm -rf "$release"
extract $last_release "$release"
cd "$release"
patch --quiet -p1 <"$released/upgrade_steps.patch"
shopt -s nullglob

have_changed() { # have_changed FILE…
  local file
  for file in "$@"; do cmp -s "$file" "$repository/$file" || return 0; done
  return 1
}

# Examples and templates in C++ build, and pass the release's tests.
examples=() projects=()
for file in apps/examples/*.cpp; do
  mapfile -t headers < <(sed -nE 's|^#include "([a-z_]+\.hpp)"|apps/examples/\1|p' "$file")
  scenarios=("${file%_plugin.cpp}".jso[n]) # a scenario runs below if it has changed, and needs its plug-in
  if have_changed "$file" "${headers[@]}" "${scenarios[@]}"; then examples+=("$(basename "$file" .cpp)"); fi
done
if have_changed apps/examples/weather/*pp; then examples+=(weather); fi
files=(apps/templates/{engine,durable}/*{pp,txt,json}.in)
if have_changed "${files[@]}"; then
  write_template greeter greeter $last_release "${files[@]}"
  projects+=(greeter)
fi
for file in apps/templates/plugin/*.cpp.in; do
  kind=$(basename "$file" .cpp.in)
  files=(apps/templates/plugin/{CMakeLists.txt,"$kind".cpp,"$kind".json}.in)
  have_changed "${files[@]}" || continue
  write_template "$kind" "own$kind" $last_release "${files[@]}"
  mv "$kind/$kind.cpp" "$kind/plugin.cpp"
  mv "$kind/$kind.json" "$kind/conformance.json"
  case $kind in transport | carrier) runner=cluster ;; *) runner=sim ;; esac
  sed -i "s/@RUNNER@/$runner/; s/ conformance$/ conformance_$kind/" "$kind/CMakeLists.txt"
  projects+=("$kind")
done
echo "building: ${examples[*]} ${projects[*]}"
cp "$released/programs.cmake" CMakeLists.txt
cmake -B build -G Ninja -DRELEASE=$last_release -DEXAMPLES="${examples[*]}" -DPROJECTS="${projects[*]}" -DCMAKE_CXX_COMPILER="$cxx" \
  -DHANSE_PROGRAM="$prefix/bin/hanse" -DCMAKE_PREFIX_PATH="$prefix;$caf" >/dev/null
cmake --build build --parallel "$(nproc)"
ctest --test-dir build --output-on-failure --no-tests="$([ ${#projects[@]} = 0 ] && echo ignore || echo error)"

write_template desk desk $last_release apps/templates/engine/*.hpp.in # the snippets of first-bug.md include these
"$python" "$released/snippets.py" "$release" "$repository" "$build"

set -- "$prefix/bin/hanse"
# shellcheck source=test/cluster/nodes.bash
. "$repository/test/cluster/nodes.bash"

# Every command has its options. commands.txt lists them as the release's --help did.
tar -xf "$released/data-$last_release.tar.gz" commands.txt
while IFS=: read -r command options; do
  read -ra words <<<"$command"
  help=$("$hanse" "${words[@]}" --help) || fail "the command '$command' is gone"
  for word in "${words[@]}" $options; do
    grep -qwe "$word" <<<"$help" || fail "'hanse $command' has lost $word"
  done
done <commands.txt

# A node loads the plug-ins of the examples, and runs that of the template by the template's configuration.
for plugin in "$release"/build/bin/*.so; do
  new_nodes ", \"plugins\": [\"$plugin\"]" "$(basename "$plugin" .so)"
done
if [ -d "$release/greeter" ]; then
  mkdir -p node/build
  cp "$release/greeter/config.json" node/
  cp "$release/build/greeter/greeter.so" node/build/
  "$hanse" id new --no-passphrase --out node/node.key >/dev/null
  started node
  says 'hello, world' on node send greeter --protocol greeter/1.0 --body '["greet", "world"]' --expect-reply
fi

# Programs in Python run with today's package and nodes.
new_nodes '' a b
joined_lab a b
"$hanse" id new --no-passphrase --out news.key >/dev/null
on a topic create --key news.key --domain lab --name news >/dev/null
for n in a b; do until_says news on $n topic list; done
export HANSE_CLIENT_SOCKET=a/data/client.sock
"$python" "$release/test/cluster/python_client.py" {a,b}/data/client.sock || fail "the Python client of $last_release fails"
for template in python durable; do
  write_template $template novice_$template $last_release "$release"/apps/templates/$template/*.py.in
  "$python" $template/test_novice_$template.py || fail "the template $template of $last_release fails"
done

cd "$release"
if have_changed apps/examples/python/*.py; then "$python" -m unittest discover -s apps/examples/python; fi
if have_changed apps/examples/wire_peer.py; then "$python" test/formats/wire_peer_test.py "$hanse" WithNode || [ $? = 77 ]; fi
for file in apps/{scenarios,examples}/*.json; do
  have_changed "$file" || continue
  plugin=build/bin/$(basename "$file" .json).so setting=()
  [ ! -f "$plugin" ] || setting=(--set "plugin=$plugin")
  "$hanse" sim run "$file" --seed 1 "${setting[@]}"
done
echo "the programs of Hanse $last_release work"
