#!/usr/bin/env bash
# What an operator does from one place: look at nodes, drain one, back it up and restore it. Usage: upkeep.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/nodes.bash"
identity_of() { on "$1" --json engines | grep -B2 "\"name\": \"$2\"" | grep -o 'hk1[a-z0-9]*' | head -1; }
new_nodes '' boss
settings=', "operators": ["'$(value "$(cat boss/ready)" identity)'"]'
new_nodes "$settings"', "engines": [{"name": "caller", "type": "caller"}]' a
new_nodes "$settings"', "engines": [{"name": "sums", "type": "calculator"}]' b
add_each_other boss a b
add_each_other a b

# Other nodes answer their operator as they answer their own socket, and nobody else.
until_says '"name": "a"' on boss --node a --json node status
says calculator/1.0 on boss --node b engines
refused '"operators" in its configuration' on a --node b node status
look=$(on boss --node a --node b --json top --once --interval 0.2)
[[ $look == *'"name": "a"'* && $look == *'"name": "b"'* ]] || fail "top does not see both: $look"
until_says 'the clocks of 2 peers are' on boss node doctor

# A drained node finishes what it has begun.
sums=$(identity_of b sums)
b=$(number "$(on b --json node status)" pid)
until_says '[7]' on boss send a/caller --protocol caller/1.0 --body "[\"call\", \"$sums\", 3, 4]" --expect-reply
delivered=$(number "$(on a --json counters)" delivered)
kill -STOP "$b"
on boss send a/caller --protocol caller/1.0 --body "[\"call\", \"$sums\", 30, 4]" --expect-reply >answer 2>&1 &
call=$!
until_says "\"delivered\": $((delivered + 1))" on a --json counters
on a node drain >drained 2>&1 &
drain=$!
until_says 'engine_down' on boss why a/caller # others hear of it at once
kill -CONT "$b"
wait $call || fail "the call under way failed: $(cat answer)"
grep -qF '[34]' answer || fail "the answer of a draining node: $(cat answer)"
wait $drain || fail "$(cat drained)"

# Engines can move away first.
started a
on b node drain --to a/data/control.sock >/dev/null
add() { on boss send "$sums" --protocol calculator/1.0 --body "[\"add\", $1, 4]" --expect-reply --reliable; }
until_says '[7]' add 3

# A backup of a running node replaces it when its disk is lost.
joined_lab boss a
on a node backup saved >/dev/null
until_says done on a domain put lab before restore
[ "$(stat -c %a saved)" = 700 ] || fail "others can read the backup"
says '[8]' add 4 # which the backup does not know
refused 'restore into a new directory' "$hanse" node restore saved a
crash a
rm -r a
"$hanse" node restore saved a >/dev/null
started a
meets boss a
until_says '[9]' add 5
until_says done on a domain put lab after restore # once it has heard what it wrote before
says '"forked": []' on boss --json domain status lab
echo "nodes are watched, drained, backed up and restored from one place"
