#!/usr/bin/env bash
# scripts/lint finds a planted defect with each of its tools, and leaves the files of the release alone. Usage: lint.sh SOURCE_DIR
set -euo pipefail
for tool in python3 git clang-tidy-22 shellcheck pyflakes3 mypy; do
  command -v $tool >/dev/null || { echo "skipped: there is no $tool"; exit 77; }
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{scripts,src,test,build/dev}
cp "$1/scripts/lint" "$work/scripts"
cp "$1/.clang-tidy" "$work"
cd "$work"
fail() { echo "$1; it said: $(cat build/said)" >&2; exit 1; }

echo /build >.gitignore
ln -s ../src build/linked
echo "[{\"command\": \"c++ -I$work/build\"}]" >build/dev/compile_commands.json
echo 'inline bool old(int a, int b) { return a < b && a < b; }' >src/old.hpp
echo 'import os' >src/old.py
git init -q && git add . && git -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false commit -qm release
git tag f6b8037

printf '#include "linked/old.hpp"\nstatic int same_name() { return 1; }\nint one() { return same_name(); }\n' >src/one.cpp
printf 'static int same_name() { return 2; }\nint two() { return same_name(); }\n' >src/two.cpp
printf 'def test_needs_no_types(x):\n    return x\n' >test/untyped.py
scripts/lint >build/said 2>&1 || fail "it objects to old or clean files"

printf '#pragma once\ninline bool twice(int a, int b) { return a < b && a < b; }\n' >src/header.hpp
printf '#include "linked/header.hpp"\nint null() { int* p = nullptr; return *p; }\n' >src/a.cpp
echo 'int broken() { return unknown; }' >test/broken.cpp
printf '#!/bin/sh\ncd /nowhere\nls\n' >scripts/tool
echo 'import os' >test/unused.py
printf 'def untyped(x):\n    return x\n' >src/new.py
if scripts/lint >build/said 2>&1; then fail "it passes defects"; fi
for finding in 'header.hpp:2.*misc-redundant-expression' 'a.cpp:2.*NullDereference' 'broken.cpp:1.*undeclared' SC2164 \
  'unused.py:1.*imported but unused' 'new.py:1.*no-untyped-def'; do
  grep -q "$finding" build/said || fail "it misses $finding"
done
if scripts/lint src/old.py >build/said 2>&1; then fail "it does not check a named file"; fi
echo "lint: every tool finds its defect"
