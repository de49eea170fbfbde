#!/usr/bin/env bash
# A copied data directory that runs beside the original, and introducers that rotate while half of the nodes are down.
# Usage: lives.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
new_nodes '' a b c d
form=blocklace/1 joined_lab a b c d # in which two copies of a member fork its blocks

# Introducers rotate by an advert that is published at an ordinary member, while a and d are down.
on a node stop >/dev/null
on d node stop >/dev/null
old=$(value "$("$hanse" --json domain show lab.json)" ticket)
"$hanse" domain create --replaces lab.json --owner lab.key --introducer "$(value "$(cat c/ready)" ticket)" --out lab-2.json >/dev/null
on b domain publish lab-2.json >/dev/null
until_says '"level": 1,' on b --json domain members lab # c
started a
started d
version=$(number "$("$hanse" --json domain show lab-2.json)" version)
for n in a d; do until_says "\"version\": $version" on $n --json domain status lab; done
until_says '"level": 10' on a --json domain status lab # who was left out is an ordinary member
until_says '"level": 1' on c --json domain status lab
new_nodes '' e
meets e c
on e domain join "$old" >/dev/null # with the old ticket, too
until_says '"members": 5' on c --json domain status lab

# A copy of d writes while nobody else hears it, d writes beside that, and then the others hear both.
for n in a b c d e; do on $n node stop >/dev/null; done
cp -r d copy
for n in d copy; do
  started $n
  on $n domain assume-current lab >/dev/null
  on $n domain put lab "said by $n" hello >/dev/null
done
for n in a b c e; do started $n; done
for n in b c d e copy; do meets $n a; done # all have new ports
d=$(value "$(cat d/ready)" identity)
marked='its key writes at two places: stop the copy'
for n in a b c e; do until_says "$marked" on $n domain members lab; done
until_says 'forked' grep -h forked a/log
until_says 'another node runs with the same key' cat d/log # peers serve the copy, which started last
until_says 'Stop the one that should not run' on d node doctor
on copy node stop >/dev/null
until_says "$d: its key writes at two places" on d domain status lab # on its own side, too
until_says done on c domain promote lab "$d" --level 10
for n in a d; do
  for _ in $(seq 300); do [[ $(on $n domain members lab) != *"$marked"* ]] && break; sleep 0.1; done
  [[ $(on $n domain members lab) != *"$marked"* ]] || fail "the mark is still there at $n"
done
until_says done on d domain put lab still writes
