#!/usr/bin/env bash
# Does what docs/guide/first-bug.md says, in an empty folder: saves its files and runs its commands, in the order of the page.
# Usage: tutorial.sh PREFIX WORK CAF CXX
set -euo pipefail
page=$(cd "$(dirname "$0")/../.." && pwd)/docs/guide/first-bug.md
rm -rf "$2" && mkdir -p "$2/home" "$2/empty" && cd "$2/empty"
ln -s "$1" ../home/hanse
export HOME=$2/home PATH=$1/bin:$PATH CXX=$4 CXXFLAGS="-Wall -Wextra -Werror" CMAKE_GENERATOR=Ninja
awk 'BEGIN { file["json"] = "desk.json"; file["cpp"] = "desk_engine.hpp" }
  /^```/ { if (kind in file) print "END_OF_FILE"; kind = substr($0, 4); if (kind in file) print "cat >" file[kind] " <<\\END_OF_FILE"; next }
  kind { print }' "$page" >../steps
bash -euxo pipefail ../steps 2>&1 | tee ../said
cd desk
grep -q 'it has found something' ../../said
grep -A2 '^It needs' ../../said | tr '\n' ' ' | grep -Eq ': +[0-9]+ crash office[^:]*These are its nearest causes' # and no other fault
grep -q '30 seeds in .* no failure' ../../said
if grep -E '^(Note:|Handlers that no run)' ../../said; then exit 1; fi
grep -q '"what":"violation"' sim-failure-*.html
grep -q 'events-numbered' results/compare-plots.json
[ "$(grep -c 'n=[359]' results/compare-runs.csv)" = 15 ]
