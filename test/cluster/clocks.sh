#!/usr/bin/env bash
# Nodes whose clocks differ by one and by three minutes. Usage: clocks.sh HANSE OTHER_CLOCK
. "$(dirname "${BASH_SOURCE[0]}")/nodes.bash"
real=$hanse other_clock=$2
new_node_ahead() { # new_node_ahead SECONDS NODE
  printf '#!/bin/sh\nCLOCK_AHEAD_S=%s LD_PRELOAD=%s exec %s "$@"\n' "$1" "$other_clock" "$real" >fast
  chmod +x fast
  hanse=$PWD/fast new_nodes ', "engines": [{"name": "echo", "type": "echo"}]' "$2"
}
say() { on "$1" send "$2" --protocol echo/1.0 --body '["hi"]' --expect-reply "${@:3}"; }
new_nodes ', "engines": [{"name": "echo", "type": "echo"}]' a
new_node_ahead 60 b
new_node_ahead 180 c
meets a b c
until_says hi say a b/echo # once they know each other
for _ in 1 2 3; do
  says hi say a b/echo --reliable
  says hi say b a/echo --reliable
done
until_says '+60.0' on a peers
until_says 'set the wrong clock' cat a/log
until_says 'its clock is 180 s ahead of this node' on a why c/echo
until_says 'its clock is 180 s behind this node' on c why a/echo
refused 'set the wrong one' say a c/echo
refused 'behind this node' say c a/echo
until_says 'Let this machine set its clock' on b node doctor
echo "nodes whose clocks differ by a minute work together, and three minutes are reported"
