#!/usr/bin/env bash
# The demo on three hosts: network namespaces with an sshd, a /tmp, a user and a home of their own, which see nothing of Hanse.
# Then what is left after Ctrl-C and after kill -9, the commands of an exported manifest, run in the places of two containers,
# and Raft under faults. Usage: hosts.sh HANSE RAFT_PLUGIN
# Skipped (77) where there is no sshd or namespaces cannot be made.
set -euo pipefail
hanse=$1 raft=$2
root=$(cd "$(dirname "$0")/../.." && pwd)
PATH=$PATH:/usr/sbin:/sbin
skip() { echo "skipped: $*" >&2; exit 77; }
fail() { echo "$*" >&2; exit 1; }
[ "$(id -u)" = 0 ] || skip "not root"
command -v ip >/dev/null || skip "no ip (install iproute2)"
command -v sshd >/dev/null || skip "no sshd (install openssh-server)"
here=hanse-test-$$
said=$(ip netns add $here 2>&1) || skip "no network namespaces here: $said"
work=$(mktemp -d) started=()
clean() {
  for process in "${started[@]}"; do kill "$process" 2>/dev/null || true; done
  wait
  for network in $here $here-1 $here-2 $here-3; do ip netns del "$network" 2>/dev/null || true; done
  rm -rf "$work"
}
trap clean EXIT
cd "$work"
chmod 755 . && mkdir tmp && mkdir -p /run/sshd
ssh-keygen -q -t ed25519 -N '' -f key
ip -n $here link add br0 type bridge
ip -n $here address add 10.0.0.100/24 dev br0
ip -n $here link set br0 up
for i in 1 2 3; do
  ip netns add $here-$i
  ip -n $here link add port$i type veth peer name eth0 netns $here-$i
  ip -n $here link set port$i master br0 up
  ip -n $here-$i address add 10.0.0.$i/24 dev eth0
  for device in lo eth0; do ip -n $here-$i link set $device up; done
  printf '%s\n' "ListenAddress 10.0.0.$i" "HostKey $work/key" "AuthorizedKeysFile $work/key.pub" \
    "StrictModes no" "PidFile none" >sshd$i
  install -d -o 424$i home$i
  { grep -E '^(root|sshd):' /etc/passwd; echo "user$i:*:424$i:424$i::$work/home$i:/bin/sh"; } >passwd$i
  chmod 644 key.pub passwd$i
  printf '%s\n' "Host host$i" "HostName 10.0.0.$i" "User user$i" "IdentityFile $work/key" "UserKnownHostsFile $work/known" \
    "StrictHostKeyChecking accept-new" >>ssh_config
  echo "host$i -F $work/ssh_config # a comment" >>hosts.txt
  ip netns exec $here-$i sh -c "for folder; do [ ! -d \"\$folder\" ] || mount -t tmpfs tmpfs \"\$folder\" || exit; done
    mount --bind passwd$i /etc/passwd && exec $(command -v sshd) -D -e -f $work/sshd$i" \
    sh "$work/tmp" "$(dirname "$hanse")" "$root" /usr/lib/python3/dist-packages 2>>sshd.log &
  started+=($!)
done
for _ in $(seq 600); do [ "$(grep -c 'Server listening' sshd.log)" = 3 ] && break; sleep 0.1; done
run() { exec ip netns exec $here env TMPDIR="$work/tmp" "$hanse" cluster run "$@"; } # in a subshell, which it becomes
listed() { for i in 1 2 3; do ip netns exec $here ssh -F ssh_config host$i ls "$work/tmp"; done; }
nothing_left() { # of processes and files on the hosts, within some 10 s
  for _ in $(seq 100); do
    if ! pgrep -f "$work/tmp/hanse-cluster" >/dev/null && [ -z "$(listed)" ]; then return; fi
    sleep 0.1
  done
  fail "left on the hosts: $(pgrep -af "$work/tmp/hanse-cluster" | cut -c1-200; listed)"
}

(run "$root/apps/scenarios/demo.json" --hosts hosts.txt --file "$root/README.md" --set calls=20 --set mebibytes=4 --report report.json \
  --logs logs) >said 2>&1 || fail "the demo on hosts: $(cat said sshd.log)"
cat said
grep -q '"kind": "hosts"' report.json || fail "not on hosts"
! grep -q '"result": "skipped"' report.json || fail "steps are skipped"
grep -q link_up logs/node2.log || fail "the log of a node on a host has not come"
nothing_left

echo '{"nodes": [{"name": "n", "count": 3}], "duration_ms": 3000, "workload": [{"per_minute": 200, "ttl_ms": 5000}],
  "faults": [{"do": "byzantine", "behaviour": "replay"}, {"do": "clock_jump", "at_ms": [1000]}]}' >work.json
(run work.json --hosts hosts.txt) >said 2>&1 || fail "work on hosts: $(cat said)"
grep -q 'byzantine 1, clock_jump 1. Checked: calls [0-9]*, messages' said || fail "the work on hosts was not judged: $(cat said)"
nothing_left

if command -v python3 >/dev/null; then
  ip netns exec $here env TMPDIR="$work/tmp" "$hanse" sim compare "$root/apps/scenarios/maelstrom_echo.json" --hosts hosts.txt \
    --repeat 1 --vary n=2 --set seconds=1 --set "command=python3 '$root/test/cluster/maelstrom_node.py'" >said 2>&1 ||
    fail "a comparison of programs on hosts: $(cat said)"
  grep -q '^calls  *20.0' said || fail "the programs on hosts were not called: $(cat said)"
  nothing_left
fi

echo '{"nodes": [{"name": "n", "count": 12}], "steps": [{"do": "add", "shape": "star"}, {"do": "run", "command": "sleep 9"},
  {"do": "wait_until", "node": "n1", "value": "/peers", "at_least": 99}]}' >waits.json
mkdir bin
printf '#!/bin/sh\n[ "$*" = "show hostnames" ] && cat %s/hosts.txt\n' "$work" >bin/scontrol
chmod +x bin/scontrol
for signal in INT KILL; do
  : >said # the runner may open it only after the first look
  PATH=$work/bin:$PATH run waits.json --hosts slurm --report report.json >said 2>&1 & runner=$!
  for _ in $(seq 600); do [[ $(cat said) == *"all links up"* ]] && break; sleep 0.1; done
  [[ $(cat said) == *"all links up"* ]] || fail "12 nodes on the hosts of a Slurm job: $(cat said)"
  kill -$signal $runner
  if wait $runner; then fail "it says that it went well after SIG$signal"; fi
  nothing_left
done
grep -q '"interrupted": true' report.json || fail "Ctrl-C did not end it"

echo nowhere.invalid | cat hosts.txt - >more_hosts.txt
if (run waits.json --hosts more_hosts.txt) >said 2>&1; then fail "a host that is not there: it went well"; fi
grep -q 'cannot log in to nowhere.invalid by ssh: .*resolve' said || fail "it does not say why: $(cat said)"
grep -q 'COULD NOT RUN' said || fail "it blames the scenario: $(cat said)"
nothing_left

# No container engine is here. The namespaces are the containers, and /etc/hosts is the engine's DNS.
command -v python3 >/dev/null || skip "the exported manifest: no python3"
echo '{"nodes": [{"name": "n", "count": 2}], "steps": [{"do": "add"}]}' >two.json
"$hanse" cluster export two.json --compose compose.json >/dev/null
"$hanse" cluster export two.json --kubernetes kubernetes.json >/dev/null
python3 -m json.tool kubernetes.json >/dev/null
printf '10.0.0.1 n1\n10.0.0.2 n2\n' >names
cat >container <<'END_OF_PYTHON'
import json, os, sys
text = open("compose.json").read().replace("$$", "$")
service = json.loads(text)["services"][sys.argv[1]]
os.execvpe("sh", service["command"], {**os.environ, **service["environment"]})
END_OF_PYTHON
for i in 1 2; do
  PATH=$(dirname "$hanse"):$PATH ip netns exec $here-$i sh -c "mount -t tmpfs tmpfs /var/lib; mkdir /var/lib/hanse
    mkdir -m 770 /var/lib/hanse/data; install -m 660 /dev/null /var/lib/hanse/node.key # as Kubernetes leaves them
    mount --bind names /etc/hosts; exec python3 container n$i" >container$i.log 2>&1 &
  started+=($!)
done
for _ in $(seq 100); do grep -q link_up container1.log && grep -q link_up container2.log && break; sleep 0.1; done
grep -q link_up container2.log || fail "exported nodes do not find each other: $(cat container?.log)"

# shellcheck source=test/cluster/python/python.bash
. "$root/test/cluster/python/python.bash"
PATH=$(dirname "$(command -v "$python")"):$PATH TMPDIR=$work/tmp ip netns exec $here \
  "$python" "$root/test/cluster/raft_on_hosts.py" "$hanse" "$raft" "$work/hosts.txt"
nothing_left
echo "the demo on three hosts, nothing left after Ctrl-C and kill -9, an exported cluster, and Raft under faults: right"
