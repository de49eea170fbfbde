#!/usr/bin/env bash
# The only introducer of a private domain is replaced as docs/guide/keys.md says, while a member is away. No event and
# no file is lost. Usage: replaced_server.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
has_copied() { [[ $(on new node doctor) != *"log of $1"* ]] && echo copied; } # has_copied TOPIC
has_copied_files() { [[ $(on old node doctor) != *"have no replica"* ]] && echo copied; }
new_nodes '' old new ann bob
ticket=$(value "$(cat old/ready)" ticket) heir=$(value "$(cat new/ready)" identity)
"$hanse" domain psk --out lab.psk >/dev/null
lab=$(new_domain lab --auth psk)
on old domain publish lab.json --psk-file lab.psk >/dev/null
for n in ann bob; do on $n domain join "$lab" --psk-file lab.psk >/dev/null; done
for topic in issues notes; do
  on old topic create --domain lab --name $topic >/dev/null
  on old topic keep $topic --age unlimited >/dev/null
  until_says '"age_ms": "unlimited"' on ann --json topic show $topic
done
on ann topic keep issues --age 1h >/dev/null
for i in $(seq 10); do for topic in issues notes; do on ann pub $topic --body "[$i]" >/dev/null; done; done
for topic in issues notes; do until_says '"events": 10' on old --json topic show $topic; done
echo minutes >minutes.txt
file=$(value "$(on old --json put minutes.txt --private --replicas 0)" content)
mkdir -p photos/may && seq 30000 >photos/may/first && touch photos/empty
tree=$(value "$(on old --json put photos --private --replicas 0)" content)
crash bob

# The new server joins.
"$hanse" domain create --replaces lab.json --owner lab.key --introducer "$(value "$(cat new/ready)" ticket)" --out next.json >/dev/null
on ann domain publish next.json >/dev/null
on new domain publish next.json --psk-file lab.psk >/dev/null
until_says '"members": 4' on new --json domain status lab

# The doctor names what only the old server has, and the new server copies it. The operator overlooks one topic.
for topic in issues notes; do until_says "old has the only full log of $topic" on new node doctor; done
for content in "$file" "$tree"; do says "${content:13:16}" on old node doctor; done
on new topic keep issues --age unlimited >/dev/null
until_says copied has_copied issues
says '"events": 10' on new --json topic show issues
on new get "$file" -o copy.txt >/dev/null
says "${file:13:16}" on old node doctor # a download is no copy
refused 'is required' on new get "$file"
refused 'is this node' on new get "$file" --keep --from new
for content in "$file" "$tree"; do says "$content" on new get "$content" --keep --from old; done
until_says copied has_copied_files
[[ $(on new block ls) != *until* ]] || fail "the new server has some blocks only for a while"
said=$(on new domain replace lab old "$heir" 2>&1)
[[ $said == *"only full log of the topic notes"* && $said != *issues* ]] || fail "replace names the wrong topics: $said"

# The advice of `replace` brings that topic back.
until_says '"role": "expelled"' on old --json domain status lab
on new domain promote lab "$(value "$(cat old/ready)" identity)" --level 10 >/dev/null
on old domain join next.json --psk-file lab.psk >/dev/null
until_says 'old has the only full log of notes' on new node doctor
on new topic keep notes --age unlimited >/dev/null
until_says copied has_copied notes
says '"events": 10' on new --json topic show notes
says '"last_copies": []' on new --json domain replace lab old "$heir"

# Bob returns when only the new server runs.
on new domain set lab colour red >/dev/null
for n in old ann; do crash $n; done
started bob
meets bob new # its port is another one
until_says red on bob domain get lab colour
on bob get "$file" -o again.txt >/dev/null
cmp minutes.txt again.txt
on bob get "$tree" -o album/ 2>/dev/null
diff -r photos album

# A directory that was kept is one put.
for content in "$file" "$tree"; do on new remove "$content" >/dev/null; done
[[ -z $(on new block ls) ]] || fail "blocks are left: $(on new block ls)"
