#!/usr/bin/env bash
# Scenarios with steps in the simulator. Usage: simulated_steps.sh HANSE
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
. "$root/test/cluster/nodes.bash"
export TMPDIR=$work # failed runs leave their files
fail() { echo "$*" >&2; exit 1; }
simulate() { "$hanse" sim run "$root/apps/scenarios/$1.json" "${@:2}"; }

first=$(simulate partition --seed 1 --set events=5) || fail "$first"
[ "$first" = "$(simulate partition --seed 1 --set events=5)" ] || fail "one seed gave two different runs"
says 'same hash' simulate demo --set "file=$root/README.md" --set mebibytes=2
says 'same hash' simulate instances
says '100 confirmed events' simulate kept_topic
cat >one_keeper.json <<'END'
{"set": {"bytes": 1000000, "fault": "restart"}, "nodes": [{"name": "a"}, {"name": "b"}], "steps": [
  {"do": "add"}, {"do": "domain_create", "domain": "lab", "introducers": ["a"]}, {"do": "domain_join", "domain": "lab", "nodes": ["a", "b"]},
  {"do": "topic_create", "topic": "news", "domain": "lab", "node": "a"}, {"do": "topic_keep", "topic": "news", "node": "a", "bytes": "${bytes}"},
  {"do": "topic_publish", "topic": "news", "node": "a", "count": 20, "bytes": 2000}, {"do": "${fault}", "node": "a"},
  {"do": "topic_history", "topic": "news", "node": "b"}]}
END
says 'have expired' "$hanse" sim run one_keeper.json --set bytes=20000
refused 'lacks 20 confirmed events of a' "$hanse" sim run one_keeper.json --set fault=kill

first=$(simulate outages --seed 1) || fail "$first"
[ "$first" != "$(simulate outages --seed 2)" ] || fail "two seeds gave the same run"
grep -q 'does not answer.* 2 failed' <<<"$first" || fail "a paused node answered: $first"
grep -q 'answers get lost.* 3 failed: a: in_doubt' <<<"$first" || fail "calls whose answers got lost are not in doubt: $first"
refused '/links is 2; expected: equals 3' simulate outages --set links=3
refused 'expected at most 49' simulate outages --set p50_us=49000
refused 'the simulator cannot do the step "run"' simulate steady
echo "steps run in virtual time, a seed repeats its run, and wrong assertions fail"
