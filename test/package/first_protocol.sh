#!/usr/bin/env bash
# Does what docs/guide/first-protocol.md says, in an empty folder: saves its files and runs its commands.
# Usage: first_protocol.sh PREFIX WORK CAF CXX
set -euo pipefail
page=$(cd "$(dirname "$0")/../.." && pwd)/docs/guide/first-protocol.md
rm -rf "$2" && mkdir -p "$2/home" "$2/empty" && cd "$2/empty"
ln -s "$1" ../home/hanse
export HOME=$2/home PATH=$1/bin:$PATH CXX=$4 CXXFLAGS="-O1 -Wall -Wextra -Werror" CMAKE_GENERATOR=Ninja
awk 'BEGIN { file["json"] = "scenario.json"; file["cpp"] = "rumour.cpp"; file["cmake"] = "CMakeLists.txt"; file["sh"] = "../steps" }
  /^```/ { kind = substr($0, 4); next }
  kind { print > file[kind] }' "$page"
missing=
command -v gnuplot >/dev/null || { missing=gnuplot; gnuplot() { :; }; export -f gnuplot; }
bash -euxo pipefail ../steps
grep -q '<svg' compare.svg
[ "$(grep -c '^ *[1-5] ' results.txt)" = 5 ]
[ -z "$missing" ] || { echo "SKIPPED: the plot, because there is no $missing"; exit 77; }
grep -q '<svg' rumour.svg
