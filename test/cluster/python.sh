#!/usr/bin/env bash
# The package hanse for Python, against two real nodes. Usage: python.sh HANSE
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/python/python.bash"
. "$here/nodes.bash"
new_nodes '' a b
add_each_other a b
joined_lab a b
"$hanse" id new --no-passphrase --out news.key >/dev/null
on a topic create --key news.key --domain lab --name news >/dev/null
for n in a b; do until_says news on $n topic list; done
"$python" "$here/python_client.py" a/data/client.sock b/data/client.sock || fail "a Python program failed"

"$hanse" new engine --python novice >/dev/null
(cd novice && HANSE_CLIENT_SOCKET=../a/data/client.sock "$python" test_novice.py) || fail "a new project fails its test"

# The shell calls an engine in Python, too, and may stop it.
"$python" - <<'P' & nodes+=($!)
import asyncio, hanse, sys
async def main():
    async with hanse.connect("a/data/client.sock") as node:
        class Greeter:
            def greet(self, caller, who): return "hello, " + who
            def refuse(self, caller): raise hanse.Error("already_exists", "we have met")
            def fail(self, caller): raise ValueError("not today")
            async def dawdle(self, caller): await asyncio.sleep(2)
        try:
            await node.engine("greeter/1.0", name="greeter")(Greeter()).serve()
        except hanse.Error as e:
            sys.exit(0 if "was stopped" in e.detail else str(e))
asyncio.run(main())
P
until_says greeter on b engines
says 'hello, you' on b send greeter --protocol greeter/1.0 --body '["greet", "you"]' --expect-reply
call=(send greeter --protocol greeter/1.0 --expect-reply --body)
refused 'the engine has answered with an error: already_exists: we have met' on b "${call[@]}" '["refuse"]'
refused '"advice": ""' on b --json "${call[@]}" '["refuse"]'
refused 'the engine has answered with an error: engine_error' on a "${call[@]}" '["fail"]' --reliable
refused 'cannot send: unsupported_protocol' on b send greeter --protocol other/1.0 --expect-reply --body '[]'
refused '"outcome": "unhandled"' on b --json send greeter --protocol other/1.0 --expect-reply --body '[]'
refused 'cannot tell whether the message was handled' on b "${call[@]}" '["dawdle"]' --timeout 300
on a engine stop greeter >/dev/null
wait $! || fail "the program did not hear that its engine was stopped"
