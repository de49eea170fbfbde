#!/usr/bin/env bash
# A kept topic from the shell, in three real nodes: batches, history after a restart, cursor files, and retention.
# Usage: kept_topic.sh HANSE
. "$(dirname "${BASH_SOURCE[0]}")/../nodes.bash"
lines() { seq "$1" "$2" | sed 's/.*/["line",&]/'; }
sub_at() { timeout 60 "$hanse" --socket "$1/data/control.sock" sub news "${@:2}"; } # sub_at NODE OPTIONS…
bodies_at() { sub_at "$@" | cut -d" " -f3-; }
new_nodes '' a b c
joined_lab a b c
"$hanse" id new --no-passphrase --out news.key >/dev/null
on a topic create --key news.key --domain lab --name news >/dev/null
for n in b c; do until_says news on $n topic list; done

# A limit that is not given stays as it is.
refused 'with its unit' on a topic keep news --age 30
on a topic keep news --bytes 10GiB >/dev/null
on a topic keep news --age unlimited >/dev/null
until_says '"age_ms": "unlimited"' on b --json topic show news
says '"bytes": 10737418240' on b --json topic show news
says '--age unlimited --bytes 10240MiB' on b topic show news

# Several batches. A wrong line ends the input, after the lines before it.
lines 1 4999 | on b pub news --stdin
refused 'Stopped at line 3' on b pub news --stdin <<<$'["line",5000]\n\nno JSON\n["never"]'
until_says '"unconfirmed": 0' on b --json topic show news
for n in a b c; do on $n node stop >/dev/null; done
for n in a b c; do started $n; done
for n in b c; do meets $n a; done # its port is another one

# A node that never took part reads the beginning. Its cursor goes on at the other nodes, up to an event that is new.
[ "$(bodies_at c --history 1000000 --cursor place --count 1234)" = "$(lines 1 1234)" ] || fail "wrong history at c"
[ "$(bodies_at a --history 1 --cursor place --count 1)" = "$(lines 1235 1235)" ] || fail "wrong event at a"
bodies_at b --cursor place --count 3766 >rest & sub=$!
lines 5001 5001 | on b pub news --stdin
wait $sub || fail "not all came: $(wc -l <rest) events"
[ "$(cat rest)" = "$(lines 1236 5001)" ] || fail "the cursor has not continued at b"
until_says '"unconfirmed": 0' on b --json topic show news
for n in a b; do
  [ "$(bodies_at $n --history 3 --count 3)" = "$(lines 4999 5001)" ] || fail "wrong latest events at $n"
done

# The cursor passes nothing that could not be printed, and a file that is no cursor stays as it is.
cp place before
lines 5002 5002 | on b pub news --stdin
sub_at b --cursor place --count 1 >/dev/full 2>&1 || true
cmp place before || fail "the cursor has passed an event that was not printed"
refused 'has no cursor' on b sub news --cursor news.key

# A line that is typed goes out at once.
mkfifo typed
on b pub news --stdin <typed & pub=$!
exec 3>typed
lines 5003 5003 >&3
[ "$(bodies_at a --cursor place --count 2 3>&-)" = "$(lines 5002 5003)" ] || fail "a typed line has waited"
exec 3>&-
wait $pub

# The doctor names what waits for a keeper.
on a node stop >/dev/null
lines 5004 5004 | on b pub news --stdin
until_says 'have reached none of its log replicas' on b node doctor
started a
for n in b c; do meets $n a; done
until_says '"unconfirmed": 0' on b --json topic show news

# Retention makes a gap, which is on standard error unless the reader asks for it.
on a topic create --domain lab --name short >/dev/null
on a topic keep short --bytes 1MB >/dev/null
echo '["first"]' | on a pub short --stdin
timeout 60 "$hanse" --socket a/data/control.sock sub short --history 1 --count 1 --cursor early >/dev/null
seq 1 4000 | sed "s/.*/[&, \"$(printf '%0500d' 0)\"]/" | on a pub short --stdin
read_short=(timeout 60 "$hanse" --socket a/data/control.sock --json sub short --cursor late --count 1)
cp early late
says '"reason":"expired"' "${read_short[@]}" --gaps
cp early late
"${read_short[@]}" >event 2>gap
[[ $(wc -l <event) = 1 && $(cat event) == *body* ]] || fail "a gap is among the events: $(cat event)"
says ': expired' cat gap
refused 'another topic' on a sub news --cursor early

refused 'keep --end --force' on a topic keep news --end
refused 'remove --force' on a topic remove news
on a topic keep news --end --force >/dev/null
says '"archive": null' on a --json topic show news
until_says '"keepers": []' on b --json topic show news
echo "kept topic: batches, history after a restart, a cursor at three nodes, a gap: right"
