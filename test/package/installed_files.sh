#!/usr/bin/env bash
# Fails if an installation has other files than installed_files.txt lists. Usage: installed_files.sh BUILD_DIR WORK
set -euo pipefail
export LC_ALL=C
build=$1 work=$2
here=$(cd "$(dirname "$0")" && pwd)
list=test/package/installed_files.txt

# A folder of its own has no files of earlier builds.
rm -rf "$work/prefix"
cmake --install "$build" --prefix "$work/prefix" >/dev/null
cd "$work/prefix"

# The folder of libraries, the build type, the licences and the bundled CAF depend on the machine.
find . ! -type d -printf '%P\n' | sed -E '
  s,^(lib64|lib/[^/]+-linux-[^/]+)/,lib/,
  \,^lib/cmake/hanse/hanse-targets-,d
  \,^lib/hanse/,d
  \,^share/doc/[^/]+/licences/,d' | sort >"$work/installed"
grep -v '^#' "$here/installed_files.txt" | sort >"$work/listed"

failed=0
for file in $(comm -23 "$work/installed" "$work/listed"); do
  failed=1
  echo "$file is installed, but $list does not list it."
  if [[ $file == include/* ]]; then
    grep -rlF "${file#include/}" include | sed 's/^/  It is included by /' || true
    echo "  If this header is internal, move it to a folder"
    echo "  internal/ and include it only from source files. If programs need it, add it to the list."
  else
    echo "  If users need it, add it to the list. Otherwise, leave it out in cmake/install.cmake."
  fi
done
for file in $(comm -13 "$work/installed" "$work/listed"); do
  failed=1
  echo "$file is no longer installed."
  echo "  If the manual does not show it, remove it from $list."
done
[ $failed = 0 ] || exit 1
echo "$(wc -l <"$work/installed") files are installed, as listed"
cd "$work"
rm -rf prefix
