#!/usr/bin/env bash
# The examples and the templates of a release build, unchanged, against today's installation, and pass that release's tests.
# Those that another test covers are left out. Every header that the release offered is still there, with its names.
# Usage: programs.sh PREFIX WORK CAF CXX VERSION
set -euo pipefail
# shellcheck source=test/released/releases.bash
. "$(dirname "$0")/releases.bash"
prefix=$1 folder=$2 caf=$3 cxx=$4 version=$5
rm -rf "$folder"
extract "$version" "$folder"
cd "$folder"

if [ "$version" = 0.1 ]; then # the headers that its documents and programs name
  grep -rhoE 'hanse/(crypto|protocols|transport|domains|actors|sim)/[a-z_]+\.hpp' README.md docs apps/examples apps/templates
elif at_least "$version" 0.6; then # those that it installs
  cmake -B configured -G Ninja -DCMAKE_CXX_COMPILER="$cxx" -DCMAKE_PREFIX_PATH="$caf" -DHANSE_BUILD_{PROGRAM,TESTS,BENCH}=OFF >/dev/null
  cmake -Dsource="$PWD/configured/include/hanse" -Ddestination="$PWD/installed/hanse" -P cmake/install_headers.cmake >/dev/null
  find installed -name '*.hpp' -printf '%P\n'
else
  folders=(apps/sim apps/test_kit)
  if at_least "$version" 0.4; then
    folders=(apps/lab/{simulation.hpp,scenario,faults,plan,network,checks,trials,world,workload,replicas})
    printf 'hanse/%s\n' hanse.hpp build_stamp.hpp
    grep -oE '^[^# ]+' actors/released/moved_headers.txt | sed 's|^|hanse/|'
  fi
  find crypto protocols transport domains actors "${folders[@]}" -name '*.hpp' -not -name '*_shell.hpp' -not -name '*_0_1.hpp' \
    -not -path '*/internal/*' |
    sed 's|^apps/test_kit|test|; s|^apps/||; s|^|hanse/|'
fi | sort -u >headers.txt
if [ "$version" = 0.5 ]; then # it has not installed its new headers that the interface does not include
  sed -i -E '/carriers.circuit_(flow|message|relay)\.hpp|link.link_backlog\.hpp/d' headers.txt
fi
(cd "$prefix/include" && xargs ls >/dev/null) <headers.txt
# The simulator has lost classes of 0.2, which docs/reference/compatibility.md lists.
if at_least "$version" 0.3 && command -v python3 >/dev/null; then "$released/names.py" . "$prefix/include" <headers.txt; fi

shopt -s nullglob
examples=() projects=()
for file in apps/examples/*.cpp; do
  mapfile -t headers < <(sed -nE 's|^#include "([a-z_]+\.hpp)"|apps/examples/\1|p' "$file")
  covered "$version" "$file" "${headers[@]}" || examples+=("$(basename "$file" .cpp)")
done
files=(apps/templates/{engine,durable}/*{pp,txt,json}.in) # the durable one, if there is one
if ! covered "$version" "${files[@]}"; then
  write_template greeter greeter "$version" "${files[@]}"
  projects+=(greeter)
fi
for file in apps/templates/plugin/*.cpp.in; do
  kind=$(basename "$file" .cpp.in)
  files=(apps/templates/plugin/{CMakeLists.txt,"$kind".cpp,"$kind".json}.in)
  if covered "$version" "${files[@]}"; then continue; fi
  write_template "$kind" "own$kind" "$version" "${files[@]}"
  mv "$kind/$kind.cpp" "$kind/plugin.cpp"
  mv "$kind/$kind.json" "$kind/conformance.json"
  case $kind in transport | carrier) runner=cluster ;; *) runner=sim ;; esac
  sed -i "s/@RUNNER@/$runner/; s/ conformance$/ conformance_$kind/" "$kind/CMakeLists.txt"
  projects+=("$kind")
done
echo "building: ${examples[*]} ${projects[*]}"
cp "$released/programs.cmake" CMakeLists.txt
cmake -B build -G Ninja -DRELEASE="$version" -DEXAMPLES="${examples[*]}" -DPROJECTS="${projects[*]}" -DCMAKE_CXX_COMPILER="$cxx" \
  -DHANSE_PROGRAM="$prefix/bin/hanse" -DCMAKE_PREFIX_PATH="$prefix;$caf" >/dev/null
cmake --build build --parallel "$(nproc)"
ctest --test-dir build --output-on-failure --no-tests="$([ ${#projects[@]} = 0 ] && echo ignore || echo error)"

# A program that gets its flags from pkg-config names no version, so the names of both releases must work side by side.
if [ "$version" = 0.1 ]; then
  cat >both.cpp <<'CPP'
#include <hanse/actors/member_node.hpp>

int main() {
  auto spreading = hanse::dissemination_registry::builtin();
  const auto make = *spreading.find({"plumtree", 1, 0})->factory;
  spreading.add("old/1", make);
  const auto added = spreading.add({"new", 1, 0}, make);
  hanse::domain_protocols protocols;
  hanse::storage_registry::builtin().teach(protocols);
  hanse::init_global_meta_objects();
  caf::actor_system_config config;
  config.load<caf::io::middleman>();
  caf::actor_system system{config};
  const bool is_right = added && spreading.check("old/1", {}) && spreading.known().size() == 4 && !protocols.storage.known().empty();
  return is_right && hanse::node::start(system, {}) ? 0 : 1;
}
CPP
  read -ra flags < <(PKG_CONFIG_PATH=$(dirname "$(find "$prefix" -name hanse-actors.pc)") pkg-config --static --cflags --libs 'hanse-actors >= 0.1')
  "$cxx" -std=c++20 both.cpp -o both -isystem "$caf/include" -L"$caf/lib" -Wl,-rpath,"$caf/lib" "${flags[@]}"
  ./both
fi

set -- "$prefix/bin/hanse"
# shellcheck source=test/cluster/nodes.bash
. "$repository/test/cluster/nodes.bash"

# Today's node loads the plug-ins of the examples.
for plugin in "$folder"/build/bin/*.so; do
  new_nodes ", \"plugins\": [\"$plugin\"]" "$(basename "$plugin" .so)"
done

# The template's plug-in runs in today's node, by the template's configuration.
if [ -d "$folder/greeter" ]; then
  mkdir -p node/build
  cp "$folder/greeter/config.json" node/
  cp "$folder/build/greeter/greeter.so" node/build/
  "$hanse" id new --no-passphrase --out node/node.key >/dev/null
  started node
  says 'hello, world' on node send greeter --protocol greeter/1.0 --body '["greet", "world"]' --expect-reply
fi
echo "the examples and the templates of Hanse $version work"
