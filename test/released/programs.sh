#!/usr/bin/env bash
# The examples and the template of a release build, unchanged, against today's installation, and pass that release's tests.
# Examples that the release before has too are left to its test. Every header that the release offered is still there.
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
else
  find crypto protocols transport domains actors apps/sim apps/test_kit -name '*.hpp' -not -name '*_shell.hpp' -not -name '*_0_1.hpp' \
    -not -path '*/internal/*' |
    sed 's|^apps/test_kit|test|; s|^apps/||; s|^|hanse/|'
fi | sort -u | (cd "$prefix/include" && xargs ls >/dev/null)

shopt -s nullglob
write_template greeter greeter "$version" apps/templates/{engine,durable}/*{pp,txt,json}.in # the durable one, if there is one
covered=()
for file in apps/examples/*.cpp; do
  if unchanged "$version" "$file"; then covered+=("$(basename "$file" .cpp)"); fi
done
cp "$released/programs.cmake" CMakeLists.txt
cmake -B build -G Ninja -DRELEASE="$version" -DCOVERED="$(IFS=';' && echo "${covered[*]}")" -DCMAKE_CXX_COMPILER="$cxx" \
  -DCMAKE_PREFIX_PATH="$prefix;$caf" >/dev/null
cmake --build build --parallel "$(nproc)"
ctest --test-dir build --output-on-failure --no-tests=error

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

# The template's plug-in runs in today's node, by the template's configuration.
set -- "$prefix/bin/hanse"
# shellcheck source=test/cluster/nodes.bash
. "$repository/test/cluster/nodes.bash"
mkdir -p node/build
cp "$folder/greeter/config.json" node/
cp "$folder/build/greeter/greeter.so" node/build/
"$hanse" id new --no-passphrase --out node/node.key >/dev/null
started node
says 'hello, world' on node send greeter --protocol greeter/1.0 --body '["greet", "world"]' --expect-reply
echo "the examples and the template of Hanse $version work"
