"""A program for Maelstrom's three workloads, for programs.py. n0 has the map, and the others forward requests to it under the
client's name. The argument names a bug to plant. Not a test."""
import json
import sys
import time
from datetime import datetime, timezone

bug = sys.argv[1] if len(sys.argv) > 1 else ""
me, neighbours, values, seen = "", [], {}, []


def send(to, body, source=None):
    print(json.dumps({"src": source or me, "dest": to, "body": body}), flush=True)


def use_map(body):
    key = body["key"]
    if bug == "read_only" and body["type"] != "read":
        return {"type": "error", "code": 10}
    if body["type"] != "write" and key not in values:
        return {"type": "error", "code": 20}
    if body["type"] == "read":
        return {"value": values[key]}
    if body["type"] == "cas" and values[key] != body["from"]:
        return {"type": "error", "code": 22}
    values[key] = body.get("value", body.get("to"))
    return {"type": "error", "code": 13, "text": "no definite error 1"} if bug == "unsure" else {}


for line in open("/dev/stdin", encoding="utf-8"):  # which a socket would not allow
    message = json.loads(line)
    body, reply = message["body"], {}
    if body["type"] == "init":
        me = body["node_id"]
    elif body["type"] == "topology":
        if bug == "late":  # no bug: n1 starts late, and each node learns of its neighbours from their greetings
            time.sleep(3 if me == "n1" else 0)
            for neighbour in body["topology"][me]:
                send(neighbour, {"type": "greeting"})
        else:
            neighbours = body["topology"][me]
    elif body["type"] == "greeting":
        neighbours.append(message["src"])
        for value in seen:
            send(message["src"], {"type": "broadcast", "message": value})
    elif bug == "service":
        send("seq-kv", {"type": "read", "key": 1})
    elif body["type"] == "echo":
        now = datetime.now(timezone.utc).isoformat()
        sys.stderr.write(f"time={now} event=engine_event name={body['echo'].split()[0]}\n")
        reply = {"echo": body["echo"].upper() if bug == "shout" else body["echo"]}
    elif body["type"] == "broadcast":
        if body["message"] not in seen:
            seen.append(body["message"])
            assert body.get("id", 10**30 + 1) == 10**30 + 1
            for neighbour in neighbours if bug != "mute" else []:
                send(neighbour, {"type": "broadcast", "message": body["message"], "id": 10**30 + 1})
    elif "key" not in body:
        reply = {"messages": seen}
    elif me == "n0" or bug == "split":
        reply = use_map(body)
    else:
        send("n0", body, message["src"])
        continue
    if "msg_id" in body:
        send(message["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **reply})
