#!/usr/bin/env bash
# The #include lines that the API reference shows compile against an installed Hanse. Usage: api_includes.sh PREFIX CXX
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
"$(dirname "$0")/../../scripts/apidoc" "$work/api" >/dev/null # ends with 77 without Doxygen
grep -hoP '#include &lt;.*?&gt;' "$work"/api/{class,struct}*.html | sed 's/<[^>]*>//g; s/&lt;/</; s/&gt;/>/' | sort -u >"$work/all.cpp"
count=$(wc -l <"$work/all.cpp")
[ "$count" -ge 30 ] || { echo "only $count lines were found: this test no longer sees them"; exit 1; }
cat >"$work/CMakeLists.txt" <<'END'
cmake_minimum_required(VERSION 4.4)
project(includes CXX)
find_package(hanse REQUIRED)
add_library(includes OBJECT all.cpp)
target_link_libraries(includes PRIVATE hanse::test)
END
cmake -S "$work" -B "$work/build" -G Ninja -DCMAKE_CXX_COMPILER="$2" -DCMAKE_PREFIX_PATH="$1" >/dev/null
cmake --build "$work/build"
echo "api_includes: $count lines compile"
