#!/usr/bin/env bash
# The dashboard's script finds the sides of a partition in what real nodes report. Usage: dashboard_partition.sh HANSE
set -euo pipefail
command -v node >/dev/null || { echo "not tried: node is not here (Debian: apt install nodejs)"; exit 77; }
scripts=$(cd "$(dirname "$0")/../../apps/cli/watch/dashboard" && pwd)
# shellcheck source=test/cluster/nodes.bash
. "$(dirname "$0")/../cluster/nodes.bash"

cat "$scripts/elements.js" "$scripts/topology.js" - >sides.js <<'JS'
const page = require("child_process").spawn(process.argv[2], ["dashboard", ...["a", "b", "c"].flatMap(n => ["--socket", `${process.argv[3]}/${n}/data/control.sock`])]);
process.on("exit", () => page.kill());
const look = async url => {
  const found = sides_of(graph_of(await (await fetch(url + "api/now")).json())).join("|");
  if (found === process.argv[4]) process.exit(0);
  setTimeout(look, 300, url);
};
for (const output of [page.stdout, page.stderr]) output.on("data", text => /http:\S+/.test(text) && look(/http:\S+/.exec(text)[0]));
JS
sides() { echo "{\"do\": \"run\", \"timeout_s\": 80, \"command\": [\"node\", \"$work/sides.js\", \"$hanse\", \"\${dir}\", \"$1\"]}"; }
cat >s.json <<JSON
{"network": "auto", "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
 "steps": [{"do": "add"}, $(sides ""), {"do": "partition", "node": "b"}, $(sides "a,c|b"), {"do": "heal"}, $(sides "")]}
JSON
"$hanse" cluster run s.json
