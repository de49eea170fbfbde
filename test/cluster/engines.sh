#!/usr/bin/env bash
# Engines from the shell: news of engines that start and stop, calls between two processes, and nodes that end cleanly
# on SIGTERM and Ctrl-C. Usage: engines.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/nodes.bash"
new_nodes '' a b
add_each_other a b
"$hanse" --socket a/data/control.sock engines --protocol calculator/1 --follow >news &
follower=$!
refused nonesuch on b engine spawn odd --type nonesuch
[ ! -e b/data/engines/odd.key ] || fail "an engine that never started has left its key"
on b engine spawn other --type echo >/dev/null
sums=$(value "$(on b --json engine spawn sums --type calculator)" identity)
until_says "+ $sums sums at b" cat news
until_says '[42]' on a send b/sums --protocol calculator/1.0 --body '["add", 40, 2]' --expect-reply
on b engine stop sums >/dev/null
until_says "- $sums sums at b" cat news
[ "$(wc -l <news)" = 2 ] || fail "other engines, too: $(cat news)"
kill $follower

ends() { # ends SIGNAL NODE PID
  kill -"$1" "$3"
  timeout 30 tail --pid="$3" -f /dev/null || fail "$2 does not end after SIG$1"
  wait "$3" || fail "$2 ended with status $? after SIG$1"
}
on b engine spawn sums --type calculator >/dev/null
until_says '[42]' on a send b/sums --protocol calculator/1.0 --body '["add", 40, 2]' --expect-reply
ends TERM b "${nodes[1]}"
ends INT a "${nodes[0]}"
echo "engines are found, called and stopped, and nodes end cleanly"
