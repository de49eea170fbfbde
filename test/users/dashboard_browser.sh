#!/usr/bin/env bash
# The dashboard in a headless Chromium, with a node behind it: its scripts run without an error and fill the page. How it
# looks has to be looked at: --screenshot FILE.png writes a picture. Usage: dashboard_browser.sh HANSE [--screenshot FILE]
set -euo pipefail
picture=${3:-}
command -v chromium >/dev/null || { echo "not tried: chromium is not here (Debian: apt install chromium)"; exit 77; }
# shellcheck source=test/cluster/nodes.bash
. "$(dirname "$0")/../cluster/nodes.bash"
"$hanse" node init alice --no-passphrase >/dev/null
started alice
"$hanse" dashboard --socket alice/data/control.sock >said 2>&1 &
until_says http:// cat said
url=$(grep -o 'http://[^ ]*' said)
browse() { # no sandbox: tests may run as root; the page is ours
  timeout 60 chromium --headless=new --no-sandbox --disable-gpu --user-data-dir="$work/profile" --virtual-time-budget=4000 \
    --no-first-run --disable-background-networking --disable-component-update --disable-sync --disable-quic --no-proxy-server \
    --host-resolver-rules='MAP * ~NOTFOUND, EXCLUDE 127.0.0.1' --enable-logging=stderr --v=0 "$@" "$url" 2>console
}
browse --dump-dom | sed "/<script/,\$d" >dom # what the scripts made, not their text
for part in '>alice<' '1 node ·' 'echo' 'the watched nodes know no domain' 'nothing was dropped' 'No traced message so far'; do
  [[ $(cat dom) == *"$part"* ]] || { cat dom; fail "the page does not show: $part"; }
done
if grep 'CONSOLE' console; then fail "the page's scripts complain"; fi
[ -z "$picture" ] || browse --window-size=1400,2400 --screenshot="$picture" >/dev/null
echo "dashboard: the page fills, and its scripts do not complain"
