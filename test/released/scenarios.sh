#!/usr/bin/env bash
# Today's program runs the scenarios of a release, unchanged. Usage: scenarios.sh HANSE VERSION
set -euo pipefail
# shellcheck source=test/released/releases.bash
. "$(dirname "$0")/releases.bash"
hanse=$1 version=$2
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
extract "$version" "$folder" apps/scenarios README.md
cd "$folder"

for file in apps/scenarios/*.json; do
  # The same files with fewer nodes or less work, which the command line asks for.
  case $(basename "$file" .json) in
  demo) run=(cluster run --set calls=20 --set mebibytes=16) ;;
  rolling_restart) run=(sim run --set per_second=5) ;;
  steady) continue ;; # it judges processor time
  unicast_*0) run=(sim run --nodes 12) ;;
  *) run=(sim run) ;;
  esac
  [ "${run[0]}" != sim ] || run+=(--seed 1)
  "$hanse" "${run[@]:0:2}" "$file" "${run[@]:2}" >said 2>&1 || { cat said && echo "$file of $version fails" && exit 1; }
  echo "$file: ok after $SECONDS s"
done
