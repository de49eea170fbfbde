#!/usr/bin/env bash
# Today's program finds everything that a released program stored (write_data.sh), and goes on from there.
# Usage: open_data.sh HANSE OTHER_CLOCK DIARY_PLUGIN VERSION
released=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/cluster/nodes.bash
. "$released/../cluster/nodes.bash"
version=$4
ln -s "$3" diary.so
tar --no-same-owner -xpf "$released/data-$version.tar.gz"
cp lab.psk old.psk

# The nodes start an hour after the data was written, when no lease has ended.
printf '#!/bin/sh\nCLOCK_AHEAD_S=%s LD_PRELOAD=%s exec %s "$@"\n' $(($(cat written_at) + 3600 - $(date +%s))) "$2" "$hanse" >soon
chmod +x soon
hanse=$work/soon

lines_with() { grep -E "\"($1)\":" | tr -d ','; } # lines_with KEY|KEY: of JSON with one key on each line
same() { diff <(lines_with "$1" <"$2") <("${@:3}" | lines_with "$1") || fail "${*:3} differs from $2"; }
agrees() { until_says "$(value "$(on a --json domain status lab)" state)" on "$1" --json domain status lab; }
has_events() { # has_events NODE
  timeout 60 "$hanse" --socket "$1/data/control.sock" sub news --history 21 --count 21 | grep -o 'event [0-9]*' >events || true
  diff events <(seq 21 | sed 's/^/event /') || fail "$1 lacks events"
}
has_content() { # has_content NODE
  on "$1" get "$(cat numbers.capability)" -o - | cmp - numbers || fail "$1 has other numbers"
  on "$1" get "$(cat folder.capability)" -o "folder-$1/" >/dev/null
  diff -r folder "folder-$1" || fail "$1 has another folder"
}

# Each node has all of it on its own disk.
for n in b a; do
  started $n
  same 'identity|level|since_ms' members.json on $n --json domain members lab
  same 'id|kind|seq' graph.json on $n --json domain graph lab
  same 'domain|blocks|pending|covered|dropped|archived|state' status.json on $n --json domain status lab
  has_content $n
  says '0 damaged' on $n block verify
  [ ! -f $n-engines.json ] || same 'generation|identity|name|state|type' $n-engines.json on $n --json engine list
  [ $n = a ] || on $n node stop >/dev/null
done
started b
meets b a
for n in a b; do has_events $n; done
grep -q "$(value "$(on a --json send echo --protocol echo/1.0 --body '["hi"]')" destination)" engines.json || fail "echo has another key"
if [ -f notary.identity ]; then trust=207; else trust=7; fi
says "\"trust\": $trust" on b --json peers
says hi on b send a/echo --protocol echo/1.0 --body '["hi"]' --reliable --expect-reply
says "$(value "$(cat calculator.json)" identity)" on a --json engine import calculator.engine
says '[7]' on a send calculator --protocol calculator/1.0 --body '["add", 3, 4]' --expect-reply

# Timers fire, the unsent message arrives, and the subscriber gets the event that it has missed. Nothing comes twice.
entries() { echo "<$(on "$1" engine get "$2" entries | tr -d '"' | tr ';' '\n' | sort | xargs)>"; } # entries NODE ENGINE
durable_engines_go_on() {
  until_says '<due heard missed written>' entries b diary
  until_says '<due sent unsent>' entries a friend
  says '["blot"]' on b engine failed diary
  says 100 on b engine get counter greeted
}
if [ -f friend.engine ]; then
  on a engine import friend.engine >/dev/null
  durable_engines_go_on
fi

# Objects have their states and their conversations. The timer fires, and the postponed messages come in their order.
ask_desk() { on b send desk --protocol desk/1.0 --body "$1" --reliable --expect-reply; }
objects_go_on() {
  same 'key|number|handler|timeout_at_ms' waiting.json on b --json engine waiting desk
  until_says '"first;ring;"' ask_desk '["get", "bottom"]'
  says '"is_closed":true,"papers":"first;ring;"' on b engine object desk bottom
  ask_desk '["open", "bottom"]' >/dev/null
  until_says '"heard heard first;ring;letter;parcel;"' ask_desk '["get", "top"]'
  says '"first;ring;letter;parcel;"' ask_desk '["get", "bottom"]'
}
[ ! -f desk.identity ] || objects_go_on

# Values of the new form, a large event in a log, spread keys, and a held object whose handler has been mended.
data_of_0_6_is_whole() {
  says 'shade 5' on b domain get lab colour
  refused not_found on b domain get lab draft
  timeout 60 "$hanse" --socket b/data/control.sock sub scans --history 1 --count 1 | grep -cFf scan.event || fail "b lacks the scan"
  # shellcheck source=test/cluster/python/python.bash
  (. "$released/../cluster/python/python.bash" && "$python" "$released/ledger.py" "$hanse" b/data read)
}
[ ! -f scan.event ] || data_of_0_6_is_whole

# Values with a shared signature, a directory's own mode, and a peer that was added.
if [ -f batch.json ]; then
  says together on b domain get lab last
  on b get "$(cat shared.capability)" -o shared/ >/dev/null
  says 750 stat -c %a shared
  says '"added": true' on a --json peers
fi

# A stored message still waits for its cause, and follows it when the cause's sender is back.
if [ -f bank.engine ]; then
  on a engine import bank.engine >/dev/null
  until_says 'waits for its cause' on a node doctor
  on b engine import payer.engine >/dev/null
  until_says 'deposit;withdrawal;' on a engine get bank entries
fi

# The member that was expelled has the old key, so that has ended. A newcomer gets the old history, events and content.
joins() { # joins NODE TICKET_OR_FILE
  new_nodes '' "$1"
  meets "$1" a
  until_says hinvite1 on a domain invite lab
  refused 'an expulsion has ended it' on "$1" domain join "$2" --psk-file old.psk
  on "$1" domain join "$(on a domain invite lab)" >/dev/null
  # The new form has no values in its history, so a short one needs no archive.
  [ -f scan.event ] || until_says '"archives_taken": 1' on "$1" --json domain status lab
  on "$1" domain put lab newcomer "$1" >/dev/null
  until_says "$(value "$(on "$1" --json domain status lab)" state)" on a --json domain status lab
  until_says news on "$1" topic list
  has_events "$1"
  has_content "$1"
}
joins d "$(cat lab.ticket)"

# Signed values verify, in files and in a store. A stored collector completes its certificate with the next vote.
ask_notary() { on "$1" send "$(cat notary.identity)" --protocol notary/1.0 --body "$2" --expect-reply "${@:3}"; } # NODE BODY OPTIONS…
signed_values_hold() {
  says 'Plot 7 belongs to Ada' "$hanse" verify deed.signed --signer "$(cat notary.identity)" --context 'land registry'
  says yes "$hanse" verify decision.signed --type vote --context chamber
  says "$(cat deed.signed)" on b engine get notary deed
  until_says "$(cat notary.summary)" ask_notary a '["get"]'
  ask_notary a '["add", 4, 2, "no"]' >/dev/null
  says 'votes/2 has 4; decided/1 is yes; decided/2 is no' ask_notary a '["get"]'
}

# Rules on callers admit and refuse the same callers. The newcomer d is a member whose level is too low for the notary.
subtract() { on "$1" send "$2" --protocol calculator/1.0 --body '["subtract", 9, 2]' --expect-reply "${@:3}"; } # NODE ENGINE OPTIONS…
rules_hold() {
  until_says signed ask_notary a '["get"]'
  until_says permission_denied ask_notary d '["get"]'
  refused permission_denied ask_notary a '["put", "Plot 7 belongs to Eve"]'
  ask_notary a '["put", "Plot 7 belongs to Ada"]' --from echo >/dev/null
  until_says '[7]' subtract a b/till --from echo
  refused permission_denied subtract a b/till
}

if [ -f notary.identity ]; then
  meets d b
  signed_values_hold
  rules_hold
  sums=$(cat sums.identity)
  on b engine import sums.engine >/dev/null
  until_says '[7]' subtract a "$sums" --from echo
  refused permission_denied subtract a "$sums"
  new_nodes '' stranger
  meets stranger b
  until_says permission_denied on stranger send "$sums" --protocol calculator/1.0 --body '["add", 3, 4]' --expect-reply
  on stranger node stop >/dev/null

  # Given-up messages are kept. One is dropped, and the other arrives once its receiver is opened.
  same 'at_ms|bytes|in_doubt|number|protocol|reason|receiver|source' given_up.json on b --json engine failed suitor
  { read -r letter && read -r flowers; } < <(grep '"number"' given_up.json | grep -oE '[0-9]+')
  on b engine drop suitor "$flowers" >/dev/null
  on a engine stop recluse >/dev/null
  on a engine spawn recluse --type diary --callers '{"anybody": true}' >/dev/null
  on b engine retry suitor "$letter" >/dev/null
  until_says '<letter>' entries a recluse
  says '"messages": []' on b --json engine failed suitor

  # The newest generation is the engine. The stale copy at b does not start, and neither does an old file.
  on b send a/traveller --protocol diary/1.0 --body '["unpacked"]' --reliable --expect-reply >/dev/null
  says '<arrived packed unpacked>' entries a traveller
  says '<packed>' entries b traveller
  refused 'generation 400' on b engine resume traveller
  on b engine delete traveller >/dev/null
  refused 'generation 400' on b engine import traveller.engine
fi

# The owners finish signing the next version, publish one of today, and sign a checkpoint.
export HANSE_PASSPHRASE
HANSE_PASSPHRASE=$(cat passphrase)
"$hanse" domain sign lab-next.json --key two.key >/dev/null
on a domain publish lab-next.json --psk-file lab.psk >/dev/null
"$hanse" domain create --owner board.json --replaces lab-next.json --out lab-today.json >/dev/null
for key in one two; do "$hanse" domain sign lab-today.json --key $key.key >/dev/null; done
on a domain publish lab-today.json --psk-file lab.psk >/dev/null
says 'checkpoint     2, of ' on a domain checkpoint lab --owner board.json --key one.key --key two.key
unset HANSE_PASSPHRASE
on b domain put lab size small >/dev/null
until_says "$(value "$(on b --json domain status lab)" state)" on a --json domain status lab
agrees d
joins e lab-today.json
if grep -E 'level=error|not_restored|(block|domain|topic)_refused' ./?/log | grep -v 'stale: this copy of traveller'; then fail "a node complains"; fi

if [ -d backup ]; then
  on b node stop >/dev/null
  mv b b-lost
  "$hanse" node restore backup b >/dev/null
  started b
  meets b a
  agrees b
  [ "$version" = 0.2 ] || durable_engines_go_on
  [ ! -f desk.identity ] || objects_go_on
  [ ! -f scan.event ] || data_of_0_6_is_whole
  if [ -f notary.identity ]; then
    meets d b
    signed_values_hold
    rules_hold
    same 'number|reason|receiver' given_up.json on b --json engine failed suitor
  fi
fi

# A database of a later release is refused and stays as it is. Byte 63 of an SQLite file ends its version.
on a node stop >/dev/null
for file in node.db blocks.db; do
  cp a/data/$file kept
  printf '\x63' | dd of=a/data/$file bs=1 seek=63 conv=notrunc status=none
  before=$(cat a/data/$file* | cksum)
  refused "$file: a newer version of Hanse wrote it" timeout 60 "$hanse" node run a/config.json
  [ "$(cat a/data/$file* | cksum)" = "$before" ] || fail "the refused $file was changed"
  cp kept a/data/$file
done
echo "all that Hanse $version stored is there"
