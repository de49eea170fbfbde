#!/usr/bin/env bash
# Today's program runs the scenarios of a release, unchanged. Those that the release before has too are left to its test.
# Usage: scenarios.sh HANSE PLUGINS VERSION, where PLUGINS is the folder with the plug-ins of today's examples
set -euo pipefail
# shellcheck source=test/released/releases.bash
. "$(dirname "$0")/releases.bash"
hanse=$1 plugins=$2 version=$3
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
extract "$version" "$folder" apps/scenarios apps/examples test/cluster README.md
cd "$folder"
maelstrom="command=python3 $folder/test/cluster/maelstrom_node.py"

shopt -s nullglob
for file in apps/{scenarios,examples}/*.json; do
  if unchanged "$version" "$file"; then continue; fi
  # The same files with fewer nodes or less work, which the command line asks for.
  name=$(basename "$file" .json)
  case $name in
  demo) run=(cluster run --set calls=20 --set mebibytes=16) ;;
  maelstrom_echo) run=(cluster run --set "$maelstrom" --set seconds=1) ;;
  maelstrom_*) run=(cluster run --set "$maelstrom" --set seconds=2 --set n=2 --set partitions=0) ;;
  averaging | jobs | jolteon | raft | rumour) run=(sim run --set "plugin=$plugins/$name.so") ;;
  jolteon_regions) run=(sim run --set "plugin=$plugins/jolteon.so" --set seconds=1) ;;
  regions) run=(sim run --set "plugin=$plugins/nearest_region.so") ;;
  rolling_restart) run=(sim run --set per_second=5) ;;
  steady) continue ;; # it judges processor time
  unicast_*0) run=(sim run --nodes 12) ;;
  *) run=(sim run) ;;
  esac
  [ "${run[0]}" != sim ] || run+=(--seed 1)
  "$hanse" "${run[@]:0:2}" "$file" "${run[@]:2}" >said 2>&1 || { cat said && echo "$file of $version fails" && exit 1; }
  echo "$file: ok after $SECONDS s"
done
