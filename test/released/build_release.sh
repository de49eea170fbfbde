#!/usr/bin/env bash
# Builds the program of a release from git's history, without optimisation, as .deps/hanse-VERSION/hanse. It does nothing if
# that file exists. Release 0.1 needs a CAF with the module io (scripts/bootstrap --caf-io).
# Usage: build_release.sh [VERSION]; by default the last release
set -euo pipefail
# shellcheck source=test/released/releases.bash
. "$(dirname "$0")/releases.bash"
version=${1:-$last_release}
home=$repository/.deps/hanse-$version
[ ! -x "$home/hanse" ] || exit 0
rm -rf "$home"
extract "$version" "$home/source"
CXX=$(command -v clang++-22 || echo c++) cmake -S "$home/source" -B "$home/build" -G Ninja -DCMAKE_CXX_FLAGS="-O0 -w" \
  -DCMAKE_PREFIX_PATH="$repository/.deps/caf" -DHANSE_BUILD_TESTS=OFF -DHANSE_BUILD_BENCH=OFF >/dev/null
cmake --build "$home/build" --target hanse_program
mv "$home/build/bin/hanse" "$home/hanse"
rm -rf "$home/source" "$home/build"
