#!/usr/bin/env bash
# Builds a project that has Hanse as a part of itself (FetchContent). Usage: subproject.sh SOURCE_DIR WORK CAF CXX
set -euo pipefail
source=$1 work=$2 caf=$3 cxx=$4
rm -rf "$work"
cmake -S "$source/test/package/subproject" -B "$work" -G Ninja -DHANSE="$source" -DCMAKE_CXX_COMPILER="$cxx" \
  -DCMAKE_CXX_FLAGS=-O0 -DCMAKE_PREFIX_PATH="$caf" >/dev/null
! ninja -C "$work" -t targets all | grep -q 'bin/hanse:' || { echo "the program is a part of the project, too"; exit 1; }
if ninja -C "$work" -t commands all | grep libhanse_protocols; then echo "the project builds a library that it does not link" && exit 1; fi
cmake --build "$work"
"$work/host" | tee "$work/out"
grep -q '^hk1' "$work/out"
cmake -S "$source/test/package/subproject" -B "$work/bundled" -G Ninja -DHANSE="$source" -DCMAKE_CXX_COMPILER="$cxx" \
  -DBUNDLES_CAF="$caf/include" -DCMAKE_DISABLE_FIND_PACKAGE_CAF=ON >/dev/null
cp -r "$caf/include" "$work/unfit caf"
rm "$work/unfit caf/caf/default_attachable.hpp"
cmake "$work/bundled" -DBUNDLES_CAF="$work/unfit caf" >"$work/out" 2>&1 && exit 1
grep caf::default_attachable "$work/out"
