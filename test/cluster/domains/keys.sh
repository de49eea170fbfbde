#!/usr/bin/env bash
# Keys that are lost: of a node, of an engine, and of one of three people that own a domain. The commands of
# docs/guide/keys.md. Usage: keys.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
new_nodes '' a b c d e
ticket=$(value "$(cat a/ready)" ticket)
for n in b c d e; do on $n add "$ticket" >/dev/null; done
declare -A who
for p in alice bob carol dora; do
  "$hanse" id new --no-passphrase --out $p.key >$p.id
  who[$p]=$(grep -o 'hk1[a-z0-9]*' $p.id | head -1)
done
"$hanse" id group --threshold 2 "${who[alice]}" "${who[bob]}" "${who[carol]}" --out board.json >/dev/null
"$hanse" domain psk --out lab.psk >/dev/null
"$hanse" domain create --owner board.json --name lab --auth psk --introducer "$ticket" --out lab.json >/dev/null
for p in alice carol; do
  refused 'hanse domain sign' on a domain publish lab.json --psk-file lab.psk
  "$hanse" domain sign lab.json --key $p.key >/dev/null
done
lab=$(value "$("$hanse" --json domain show lab.json)" ticket)
on a domain publish lab.json --psk-file lab.psk >/dev/null
for n in b c; do on $n domain join "$lab" --psk-file lab.psk >/dev/null; done
for n in a b c; do until_says '"members": 3' on $n --json domain status lab; done

# A node: d takes the place of c.
on a domain promote lab c --level 5 >/dev/null
on a domain replace lab c "$(value "$(cat d/ready)" identity)" >/dev/null
until_says '"role": "expelled"' on c --json domain status lab
on d domain join "$lab" --psk-file lab.psk >/dev/null
until_says '"level": 5' on d --json domain status lab

# An engine: the same name, another identity.
on b engine spawn sums --type calculator >/dev/null
old=$(value "$(on b --json engine stop sums)" identity)
new=$(value "$(on b --json engine spawn sums --type calculator --new-key)" identity)
[ -n "$old" ] && [ -n "$new" ] && [ "$old" != "$new" ] || fail "the engine has kept its identity: $old, $new"
until_says '[42]' on a send b/sums --protocol calculator/1.0 --body '["add", 40, 2]' --expect-reply

# An owner: carol's key is lost, and dora takes her place. Members go to the new domain by themselves.
"$hanse" id group --threshold 2 "${who[alice]}" "${who[bob]}" "${who[dora]}" --out board-2.json >/dev/null
"$hanse" domain create --settings-of lab.json --owner board-2.json --name lab-2 --out lab-new.json >/dev/null
for p in alice dora; do "$hanse" domain sign lab-new.json --key $p.key >/dev/null; done
next=$(value "$("$hanse" --json domain show lab-new.json)" domain)
"$hanse" domain create --replaces lab.json --owner board.json --successor "$next" --out lab-last.json >/dev/null
for p in alice bob; do "$hanse" domain sign lab-last.json --key $p.key >/dev/null; done
on a domain publish lab-new.json --psk-file lab.psk >/dev/null
on b domain publish lab-last.json >/dev/null
for n in a b d; do until_says '"members": 3' on $n --json domain status "$next"; done

# An introducer: e takes the place of a. The command is refused until a new version names e, and changes nothing then.
heir=$(value "$(cat e/ready)" identity)
refusal=$(on a domain replace "$next" "$(value "$(cat a/ready)" identity)" "$heir" 2>&1) && fail "an introducer was expelled"
[[ $refusal == *"first publish a version"* ]] || fail "the refusal has no advice: $refusal"
[[ $(on a --json domain members "$next") != *"$heir"* ]] || fail "a refused command has admitted the new node"
"$hanse" domain create --replaces lab-new.json --owner board-2.json --introducer "$(value "$(cat e/ready)" ticket)" --out lab-3.json >/dev/null
for p in bob dora; do "$hanse" domain sign lab-3.json --key $p.key >/dev/null; done
on b domain publish lab-3.json >/dev/null
on e domain publish lab-3.json --psk-file lab.psk >/dev/null
until_says '"members": 4' on e --json domain status "$next"
on e domain replace "$next" "$(value "$(cat a/ready)" identity)" "$heir" >/dev/null
until_says '"role": "expelled"' on a --json domain status "$next"
for n in b d e; do until_says '"members": 3' on $n --json domain status "$next"; done
