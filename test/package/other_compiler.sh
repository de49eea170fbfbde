#!/usr/bin/env bash
# GCC compiles what users compile, against the libraries that Clang has built, and the reverse: the installed headers, the
# README's program and the templates of `hanse new`. The two compilers give some templates different symbols.
# Usage: other_compiler.sh PREFIX WORK CAF COMPILER_ID, where the last is CMake's name for Hanse's compiler.
set -euo pipefail
prefix=$1 work=$2 caf=$3
other=clang++-22
[ "$4" = GNU ] || other=g++
command -v $other >/dev/null || { echo "SKIPPED: $other is not installed"; exit 77; }
rm -rf "$work" && mkdir -p "$work/new"
(
  cd "$work/new"
  "$prefix/bin/hanse" new engine greeter
  "$prefix/bin/hanse" new engine --durable keeper
  for kind in transport carrier policy dissemination storage; do "$prefix/bin/hanse" new plugin $kind my_own --out $kind; done
) >/dev/null
cmake -S "$(dirname "$0")/other_compiler" -B "$work" -G Ninja -DCMAKE_CXX_COMPILER=$other \
  -DCMAKE_CXX_FLAGS="-O0 -Wall -Wextra -Werror" -DCMAKE_PREFIX_PATH="$prefix;$caf" -DHEADERS="$prefix/include" >/dev/null
cmake --build "$work"
"$work/basic_types"
"$work/first_engine" | grep "hello, world"
