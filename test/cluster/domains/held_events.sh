#!/usr/bin/env bash
# The doctor names the events that a laptop holds for a server that is away, and those that it has no room for.
# Usage: held_events.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
new_nodes ', "limits": {"memory_bytes": 67108864}' server laptop
joined_lab server laptop
for n in server laptop; do on $n topic create --domain lab --name news >/dev/null; done
on server topic keep news >/dev/null
on laptop topic keep news --bytes 10000 >/dev/null
until_says 'server has the only full log of news' on laptop node doctor
on server node stop >/dev/null
publish() { for _ in $(seq "$1"); do printf '["%0200000d"]\n' 0; done | on laptop pub news --stdin; } # publish COUNT

publish 1
until_says 'holds events of news beyond its retention' on laptop node doctor
[[ $(on laptop node doctor 2>&1) != *"run out of space"* ]] || fail "nothing was dropped yet"
publish 70
until_says 'hanse_topic_dropped_events' on laptop --json node doctor
