#!/usr/bin/env bash
# A rolling upgrade: three nodes of the previous release become nodes of this one, one after the other, while they call
# each other, publish and store. Nothing may get lost. Usage: upgrade.sh HANSE PREVIOUS_HANSE; skipped without the latter.
if [ ! -x "${2:-}" ]; then
  echo "skipped: no program of the previous release; test/released/build_release.sh 0.5 builds it"
  exit 77
fi
today=$1 previous=$2
set -- "$previous"
. "$(dirname "${BASH_SOURCE[0]}")/nodes.bash"
echo "from $("$previous" --version) to $("$today" --version)"
new_nodes ', "engines": [{"name": "echo", "type": "echo"}]' a b c
joined_lab a b c
"$hanse" id new --no-passphrase --out news.key >/dev/null
on a topic create --key news.key --domain lab --name news >/dev/null
for n in b c; do until_says news on $n topic list; done
for n in a b c; do on $n topic keep news >/dev/null; done
seq 1 1000 >numbers
content=$(on a put numbers --replicas 2)

all_work() { # all_work EVENT: calls between all nodes, an event that comes to all, and content
  local from to
  for from in a b c; do
    for to in a b c; do
      [ $from = $to ] || until_says "hi $1" on $from send $to/echo --protocol echo/1.0 --body "[\"hi $1\"]" --reliable --expect-reply
    done
    until_says '"joined": true' on $from --json topic show news
  done
  on $2 pub news --body "[\"$1\"]" >/dev/null
  for to in a b c; do
    until_says "[\"$1\"]" timeout 5 "$hanse" --socket $to/data/control.sock sub news --history 10 --count "$3"
    on $to get "$content" -o - | cmp - numbers || fail "the content at $to is another"
    until_says '"members": 3' on $to --json domain status
  done
}

all_work before a 1
events=1
for n in c b a; do
  on $n node stop >/dev/null
  [ $n = a ] && other=b || other=a
  on $other pub news --body "[\"while $n was down\"]" >/dev/null
  on $other send $n/echo --protocol echo/1.0 --body '["kept"]' --reliable --expect-reply --timeout 60000 &>answer &
  call=$!
  hanse=$today
  started $n
  for m in a b c; do [ $m = $n ] || on $n add "$(value "$(cat $m/ready)" ticket)" >/dev/null; done
  wait $call && grep -q kept answer || fail "a call of $other while $n was down: $(cat answer)"
  until_says "[\"while $n was down\"]" timeout 5 "$hanse" --socket $n/data/control.sock sub news --history 10 --count $((++events))
  all_work "after $n" $n $((++events)) # from a new node to old ones, and back
done
hanse=$previous all_work "old client" a $((++events)) # the previous program as a client of today's nodes
echo "three nodes upgraded one by one: calls, events and content as before"
