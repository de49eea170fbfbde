#!/usr/bin/env bash
# A device is replaced, and then the server that holds the only replica of its file. The file is not lost.
# Usage: replaced_holder.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
identity_of() { value "$(cat "$1/ready")" identity; }
new_nodes '' server device heir
joined_lab server device
seq 30000 >data.txt
file=$(value "$(on device --json put data.txt --private --replicas 1)" content)
[[ $(on server node doctor) != *"former member"* ]] || fail "the device is still a member"
says 'of replicas for device. They stay, but nobody repairs' on server domain replace lab device "$(identity_of heir)"
crash device
on heir domain join "$lab" >/dev/null
until_says 'of replicas for the former member' on server node doctor

# The advice of the doctor leads to its silence.
on server get "$file" --keep >/dev/null
said=$(on server node doctor)
[[ $said == *"capabilities contain ${file:13:16}"* && $said != *"former member"* ]] || fail "it is no put yet: $said"
until_says "$file" on heir get "$file" --keep --from server
has_no_last_copy() { [[ $(on server node doctor) != *last_copy* ]] && echo quiet; }
until_says quiet has_no_last_copy

# The warning returns with the risk.
on heir remove "$file" >/dev/null
until_says "capabilities contain ${file:13:16}" on server node doctor
on heir get "$file" --keep >/dev/null
crash server
on heir get "$file" -o again.txt
cmp data.txt again.txt
