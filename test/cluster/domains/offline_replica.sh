#!/usr/bin/env bash
# A log replica that is not known to have caught up does not make another one dispensable.
# Usage: offline_replica.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
names_no_log() { [[ $(on "$1" node doctor) != *"full log"* ]] && echo quiet; } # names_no_log NODE
new_nodes '' server ann bob
joined_lab server ann bob
on ann topic create --domain lab --name news >/dev/null
on ann topic keep news >/dev/null
until_says 'ann has the only full log of news' on server node doctor
until_says '"has_disk": true' on bob --json topic show news
on bob topic keep news >/dev/null
for n in server ann bob; do until_says quiet names_no_log $n; done

echo minutes >minutes.txt
file=$(value "$(on ann --json put minutes.txt --replicas 0)" content)
on bob node stop >/dev/null
on ann pub news --body '[1]' >/dev/null
doubt='it is not known here whether bob has caught up'
until_says "ann may have the only full log of news: $doubt (offline: bob)" on server node doctor
until_says "this node may have the only full log of news: $doubt (offline: bob)" on ann node doctor
says "ann may have the only full log of the topic news: $doubt (offline: bob)" on server domain expel lab ann

# The expelled node still names its files.
until_says '"role": "expelled"' on ann --json domain status lab
until_says "capabilities contain ${file:13:16}" on ann node doctor
