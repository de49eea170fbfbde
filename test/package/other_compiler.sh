#!/usr/bin/env bash
# A program of Clang links to the libraries that GCC has built, and the reverse. The two compilers give some templates
# different symbols. Usage: other_compiler.sh PREFIX WORK CAF COMPILER_ID, where the last is CMake's name for Hanse's compiler.
set -euo pipefail
prefix=$1 work=$2 caf=$3
other=clang++-22
[ "$4" = GNU ] || other=g++
command -v $other >/dev/null || { echo "SKIPPED: $other is not installed"; exit 77; }
rm -rf "$work"
cmake -S "$(dirname "$0")/other_compiler" -B "$work" -G Ninja -DCMAKE_CXX_COMPILER=$other -DCMAKE_CXX_FLAGS=-O0 \
  -DCMAKE_PREFIX_PATH="$prefix;$caf" >/dev/null
cmake --build "$work"
"$work/basic_types"
