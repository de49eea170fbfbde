#!/usr/bin/env bash
# Usage: mistakes.sh FILE COMPILER FLAGS...: see FILE.
set -euo pipefail
file=$1; shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
grep '^#include' "$file" >"$work/headers.hpp"
"$@" -x c++-header "$work/headers.hpp" -o "$work/headers.hpp.gch" # they are compiled only once
compile() { "$@" -include "$work/headers.hpp" -fsyntax-only -DMISTAKE="$n" "$file" 2>&1 || true; }
n=0 said=$(n=0 compile "$@")
[ -z "$said" ] || { echo "without a mistake: $said"; exit 1; }
while IFS='|' read -r n wanted; do
  said=$(compile "$@")
  errors=$(grep -c 'error:' <<<"$said" || true)
  grep 'error:' <<<"$said" || true
  first=$(awk '/error:/ { ++errors } errors < 2' <<<"$said" | tr -d ' ') # compilers put different spaces into types
  texts=${wanted#CAF: } texts=${texts#HERE: }
  [[ $wanted != HERE:* ]] || grep -q "^$file:.*error:" <<<"$said" || { echo "mistake $n: the error is not at its line"; exit 1; }
  while read -r text; do
    [[ $first == *"${text// /}"* ]] || { echo "mistake $n: its first error does not say: $text"; exit 1; }
  done <<<"${texts//…/$'\n'}"
  [[ $errors == 1 || $wanted == CAF:* ]] || { echo "mistake $n: $errors errors, not one"; exit 1; }
done < <(sed -n 's|^#elif MISTAKE == \([0-9]*\) // \(.*\)|\1\|\2|p' "$file")
