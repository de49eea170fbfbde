#!/usr/bin/env bash
# A member tries everything that the domain's configuration allows from level 5 on, first at level 10 and then at 5.
# Usage: permissions.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
new_nodes '' a b c x
ticket=$(value "$(cat a/ready)" ticket) x=$(value "$(cat x/ready)" identity)
for n in b c x; do on $n add "$ticket" >/dev/null; done
echo '{"permissions": {"admit": 5, "expel": 5, "record": 5, "publish": 5, "store": 5}}' >limits.json
lab=$(new_domain lab --config limits.json)
on a domain publish lab.json >/dev/null
for n in b c; do on $n domain join "$lab" >/dev/null; done
for n in a b c; do until_says '"members": 3' on $n --json block stat; done
"$hanse" id new --no-passphrase --out news.key >/dev/null
on a topic create --key news.key --domain lab --name news >/dev/null
until_says news on c topic list
head -c 100000 /dev/urandom >film

refused permission_denied on c domain promote lab "$x" --level 20
refused permission_denied on c domain expel lab b
refused permission_denied on c domain put lab colour red
refused permission_denied on c pub news --body '["hello"]'
refused 'of 1 other members' on c put film --replicas 1

on a domain promote lab c --level 5 >/dev/null
until_says done on c domain put lab colour red
until_says done on c domain promote lab "$x" --level 20
until_says '"level": 5' on b --json domain members lab
until_says urn:eris: on c put film --replicas 1
for _ in $(seq 100); do on c pub news --body '["hello"]' >/dev/null 2>&1 && break; sleep 0.1; done
on c pub news --body '["hello"]' >/dev/null
on c domain expel lab b >/dev/null
