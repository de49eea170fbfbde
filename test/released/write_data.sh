#!/usr/bin/env bash
# Lets the last release store one of everything, and packs the result as data-VERSION.tar.gz, which open_data.sh opens.
# The keys in it protect nothing. Usage: write_data.sh PROGRAM DIARY, where build_release.sh makes the program, and DIARY is
# diary_plugin.cpp, built against the headers of that release.
# shellcheck source=test/released/releases.bash
. "$(dirname "$0")/releases.bash"
diary=$(realpath "$2")
set -- "$(realpath "$1")"
# shellcheck source=test/cluster/nodes.bash
. "$released/../cluster/nodes.bash"
umask 077
exec 3>&1 >/dev/null
version=$("$hanse" --version | grep -oE '[0-9]+\.[0-9]+' | head -1)
here=/proc/self/cwd # an absolute path that is right wherever the data is unpacked
identity() { value "$("$hanse" --json id new "$@")" identity; }

cp "$diary" diary.so
for n in a b c; do
  "$hanse" node init $n --no-passphrase --name $n
  cat >$n/config.json <<JSON
{"name": "$n", "key_file": "node.key", "listen": ["unix://$here/$n/link.sock"], "allow_private": true,
 "engines": [{"name": "echo", "type": "echo"}], "plugins": ["../diary.so"]}
JSON
  started $n
done
add_each_other b a
meets c a
ticket=$(value "$(cat a/ready)" ticket)

# A domain of a group, with a pre-shared key. Its next version lacks one signature.
echo 'open sesame' >passphrase
one=$(identity --out one.key --no-passphrase) two=$(identity --out two.key --passphrase-file passphrase)
"$hanse" id group --threshold 2 "$one" "$two" --out board.json
"$hanse" domain psk --out lab.psk
"$hanse" domain create --owner board.json --name lab --auth psk --introducer "$ticket" --out lab.json
"$hanse" domain create --owner board.json --replaces lab.json --out lab-next.json
for file in lab.json lab-next.json; do "$hanse" domain sign $file --key one.key; done
"$hanse" domain sign lab.json --key two.key --passphrase-file passphrase
value "$("$hanse" --json domain show lab.json)" ticket >lab.ticket
on a domain publish lab.json --psk-file $here/lab.psk
for n in b c; do on $n domain join lab.json --psk-file $here/lab.psk; done
for n in a b c; do until_says '"members": 3' on $n --json domain status; done

# Its history: values, a member that goes, a checkpoint that drops payloads, and more after that.
for i in $(seq 5); do on a domain put lab colour "shade $i"; done
on a domain promote lab b --level 5
gone=$(value "$(cat c/ready)" identity)
on a domain expel lab "$gone"
on c node stop
HANSE_PASSPHRASE=$(cat passphrase) on a domain checkpoint lab --owner board.json --key one.key --key two.key --replicas 1
until_says 'checkpoint     1, of ' on b domain status lab
on b domain put lab size large
until_says "$(value "$(on b --json domain status)" state)" on a --json domain status

# A topic with an archive. Events that come together are signed as a batch.
"$hanse" id new --no-passphrase --out news.key
on a topic create --key news.key --domain lab --name news
on a topic keep news
until_says '"joined": true' on a --json topic show news
seq 20 | sed 's/.*/["event &"]/' | on a pub news --stdin
on a pub news --body '["event 21"]'
until_says '"delivered": 21' on a --json topic show news

mkdir -p folder/inner
seq 1000 >numbers
echo first >folder/first
echo second >folder/inner/second
on a put numbers --replicas 1 >numbers.capability
on a put folder --private --replicas 1 >folder.capability

says hi on b send a/echo --protocol echo/1.0 --body '["hi"]' --reliable --expect-reply
on b engine spawn calculator --type calculator
on b --json engine export calculator --out calculator.engine >calculator.json
sed -i "s|$work/||" calculator.json

# Durable engines with values, timers, marks, a subscription, a message that is set aside, and one that is unsent because its
# receiver is in a file. One engine runs in Python.
tell() { on a send "b/$1" --protocol diary/1.0 --body "$2" --reliable --expect-reply; } # tell ENGINE BODY
friend=$(value "$(on b --json engine spawn friend --type diary)" identity)
on b engine spawn diary --type diary --parameters '{"topic": "notes"}' --peers "{\"friend\": \"$friend\"}"
until_says name=subscribed cat b/log
until_says diary on a engines
on a topic keep notes
until_says '"joined": true' on a --json topic show notes
tell diary '["written"]'
on a pub notes --body '["heard"]'
until_says 'written;heard;' on b engine get diary entries
refused 'the ink has run' tell diary '["blot"]'
tell diary '["forward", "friend", "sent"]'
until_says 'sent;' on b engine get friend entries
for engine in diary friend; do tell $engine '["later", 30, "due"]'; done
on b engine export friend --out friend.engine
tell diary '["forward", "friend", "unsent"]'

extract "$version" release apps/python apps/templates
write_template release counter "$version" release/apps/templates/durable/*.py.in
HANSE_CLIENT_SOCKET=b/data/client.sock PYTHONPATH=release/apps/python /usr/bin/python3 release/test_counter.py

spawn() { value "$(on "$1" --json engine spawn "${@:2}")" identity; } # spawn NODE NAME OPTIONS… prints the identity
ask_notary() { on b send notary --protocol notary/1.0 --body "$1" --reliable --expect-reply; }

on b trust a 207

# Rules on callers: in an engine's record, in an exported engine, and in a configuration. Only a's echo may use some handlers.
a_echo=$(value "$(on a --json send echo --protocol echo/1.0 --body '["hi"]')" destination)
only_echo="{\"identities\": [\"$a_echo\"]}"
spawn b notary --type notary --callers '{"members_of": "lab", "level": 5}' --handler-callers "{\"put\": $only_echo}" >notary.identity
spawn b sums --type calculator --callers '{"members_of": "lab"}' --handler-callers "{\"subtract\": $only_echo}" >sums.identity
on b engine export sums --out sums.engine
sed -i "s|\"engines\": \[|&{\"name\": \"till\", \"type\": \"calculator\", \"handler_callers\": {\"subtract\": $only_echo}}, |" b/config.json
on b node stop
started b
says '[7]' on b send till --protocol calculator/1.0 --body '["add", 3, 4]' --expect-reply

# Signed values: a deed, which is also sealed, a certificate, and a round that lacks a vote and has a conflict.
ask_notary '["put", "Plot 7 belongs to Ada"]'
for vote in '1, 1, "yes"' '2, 1, "yes"' '3, 1, "yes"' '1, 2, "no"' '2, 2, "no"' '2, 2, "yes"'; do ask_notary "[\"add\", $vote]"; done
ask_notary '["get"]' >notary.summary
on b engine get notary deed | grep -oE '[0-9a-f]{64,}' >deed.signed
on b engine get notary decided/1 | grep -oE '[0-9a-f]{64,}' >decision.signed

# Two given-up messages: their receiver admits nobody from b.
recluse=$(spawn a recluse --type diary --callers "$only_echo")
spawn b suitor --type diary --peers "{\"recluse\": \"$recluse\"}"
for text in letter flowers; do on b send suitor --protocol diary/1.0 --body "[\"forward\", \"recluse\", \"$text\"]" --expect-reply; done
until_says flowers on b engine failed suitor
on b --json engine failed suitor >given_up.json

# Objects with states, a timer, a promise, two waiting conversations, and postponed messages of both nodes.
spawn b desk --type desk --callers '{"members_of": "lab"}' >desk.identity
tell_desk() { on "$1" send "$(cat desk.identity)" --protocol desk/1.0 --body "$2" --reliable; } # tell_desk NODE BODY
tell_desk b '["put", "bottom", "first"]'
tell_desk b '["close", "bottom"]'
until_says desk on a engines
tell_desk a '["put", "bottom", "letter"]'
tell_desk b '["forward", "top", "parcel"]'
until_says 2 eval 'on b --json engine object desk bottom | grep -c \"sender\"'
on b --json engine waiting desk >waiting.json

# Spread keys and a held object, an erased value of the new form, and a log with a large event.
PYTHONPATH=release/apps/python /usr/bin/python3 "$released/ledger.py" "$hanse" b/data write
on a domain set lab draft unfinished
until_says unfinished on b domain get lab draft
on b domain erase lab draft
until_says "$(value "$(on b --json domain status)" state)" on a --json domain status
on a topic create --domain lab --name scans
on a topic keep scans
printf '["%0300000d"]\n' 7 | tee scan.event | on a pub scans --stdin

# An unsent message whose cause is unsent, too. The receiver of both, and the sender of the cause, are in files.
bank=$(spawn b bank --type diary)
payee=$(spawn b payee --type diary --peers "{\"bank\": \"$bank\"}")
spawn b payer --type diary --peers "{\"bank\": \"$bank\", \"payee\": \"$payee\"}"
forward() { on b send "$1" --protocol diary/1.0 --body "[\"forward\", \"$2\", \"$3\"]" --reliable --expect-reply; } # FROM TO TEXT
on b engine export bank --out bank.engine
forward payer bank deposit
forward payer payee news
until_says 'news;' on b engine get payee entries
forward payee bank withdrawal
on b engine export payer --out payer.engine

# Values that share a signature, and a directory with a mode of its own.
printf '{"key": "%s", "value": "together"}\n' $(seq 9) last | tee batch.json | on a domain update lab
until_says together on b domain get lab last
chmod 750 folder
on a put folder --shared --replicas 1 >shared.capability

# Generations: a copy at a has taken over from the one at b, which is stale. So is the file that both began with.
spawn b traveller --type diary
on b send traveller --protocol diary/1.0 --body '["packed"]' --reliable --expect-reply
on b engine export traveller --out traveller.engine
for copy in first second; do cp traveller.engine $copy.engine; done
on b engine import first.engine
on a engine import second.engine --take-over
until_says stale on b engine list
on a send traveller --protocol diary/1.0 --body '["arrived"]' --reliable --expect-reply
for n in a b; do on $n --json engine list >$n-engines.json; done
on b node backup "$work/backup"

for question in members graph status; do on a --json domain $question lab >$question.json; done
on a --json engines >engines.json
crash b # so that its database has a write-ahead log
on a pub notes --body '["missed"]'
on a node stop
date +%s >written_at

# commands_below COMMAND… prints each command with its options, as --help lists them.
commands_below() {
  local help inner
  help=$("$hanse" "$@" --help)
  echo "$*:$(sed -n '/^Options:/,/^$/p' <<<"$help" | grep -oE '^  -[-a-z,]+' | tr -s ', \n' ' ')"
  while read -r inner; do
    commands_below "$@" "$inner"
  done < <(sed -nE '/^(Options|Positionals|Example)/,/^$/d; /^[A-Z][a-z ]*:$/,/^$/p' <<<"$help" | grep -oE '^  [a-z][-a-z]*')
}
commands_below >commands.txt
grep -q '^domain create:.* --owner' commands.txt || fail "--help has a new layout, so commands.txt lacks commands"

rm -rf c release diary.so ./?/data/clients ./?/log ./?/ready ./?/link.sock ./?/data/*.sock
tar --owner=0 --group=0 --numeric-owner --sort=name -czf "$released/data-$version.tar.gz" -- *
echo "wrote $released/data-$version.tar.gz" >&3
