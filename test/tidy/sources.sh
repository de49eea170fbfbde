#!/usr/bin/env bash
# Fails if no program calls a function that a machine below actors/ offers.
# exceptions.txt lists those that are known. Usage: sources.sh SOURCE_DIR
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$1"
find crypto protocols transport domains actors apps -name '*.[ch]pp' -print0 | sort -z |
  xargs -0 awk -f "$here/sources.awk" |
  awk '
    function fail(text) { print text; failed = 1 }
    { sub(/ *#.*/, "") }
    FNR == NR { if (NF) known[$2] = 1; next }
    { ++functions }
    $1 == "uncalled" {
      found[$2] = 1
      if (!($2 in known)) fail($3 ": no program calls " $2 "; call it or delete it")
    }
    END {
      for (name in known) if (!(name in found)) fail("exceptions.txt: " name " is not needed any more; remove it")
      if (functions < 300) fail("only " functions + 0 " functions found: this check does not see them any more")
      if (!failed) print functions " functions, all in use but for the exceptions"
      exit failed
    }' "$here/exceptions.txt" -
