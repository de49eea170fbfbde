#!/usr/bin/env bash
# Values and topics by name from the shell, a node's folder that moves with its key file, and a second reload.
# Usage: values.sh HANSE
# shellcheck source=test/cluster/nodes.bash
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
new_nodes '' a b
ticket=$(value "$(cat a/ready)" ticket)
lab=$(new_domain lab --auth psk)
"$hanse" domain psk --out a/lab.psk >/dev/null
on a domain publish lab.json --psk-file a/lab.psk >/dev/null
cp -p a/lab.psk b/lab.psk
on b domain join "$lab" --psk-file b/lab.psk >/dev/null

on a domain set lab colour red >/dev/null
on a domain put lab empty '' >/dev/null
on a domain set lab bytes $'\xff\xfe' >/dev/null
until_says '"hex": "fffe"' on b --json domain get lab bytes
[[ $(on b domain get lab colour) == red ]] || fail "colour is not red"
[[ $(on b domain keys lab | xargs) == 'bytes colour empty' ]] || fail "other keys: $(on b domain keys lab)"
refused not_found on b domain get lab none
refused too_long on b domain set lab "$(printf 'k%.0s' {1..257})" v
on b domain watch lab col --count 2 >watched &
watcher=$!
until_says 'set colour red' cat watched
on a domain erase lab colour >/dev/null
wait $watcher
says 'erase colour' cat watched

topic=$(on a topic create --domain lab --name news)
says "$topic" on b topic create --domain lab --name news

# The key file moves with the folder, and a key that is rotated there counts. Without a file, the sealed copy does.
on a node stop >/dev/null
mv a moved
"$hanse" domain psk --rotate moved/lab.psk --overlap-hours 1 >/dev/null
cp -p moved/lab.psk newest.psk
for newcomer in c d; do
  started moved
  on moved domain assume-current lab >/dev/null
  new_nodes '' $newcomer
  meets $newcomer moved
  on $newcomer domain join "$lab" --psk-file newest.psk >/dev/null
  on moved node stop >/dev/null
  rm -f moved/lab.psk
done
says 'moved/lab.psk' grep psk_file_unreadable moved/log

sed -i 's/^{/{"log": {"level": "debug"}, /' b/config.json
refused 'after a restart' on b node reload
refused 'after a restart' on b node reload
