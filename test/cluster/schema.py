#!/usr/bin/env python3
"""The schema that `hanse cluster schema` prints accepts the scenarios of this tree, refuses mistakes, and says of each step
what it does. That of `hanse node schema` does the same for configurations. Usage: schema.py HANSE. Skipped (77) without jsonschema (apt: python3-jsonschema)."""
import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

try:
    from jsonschema import Draft7Validator
except ImportError:
    print("skipped: no jsonschema (apt install python3-jsonschema)", file=sys.stderr)
    sys.exit(77)

root = Path(__file__).resolve().parent.parent.parent
schema = json.loads(subprocess.check_output([sys.argv[1], "cluster", "schema"]))
Draft7Validator.check_schema(schema)
validator = Draft7Validator(schema)
scenarios = {str(f): f.read_text() for f in (root / "apps/scenarios").glob("*.json")}
for document in root.glob("docs/**/*.md"):
    for text in re.findall(r"```json\n(.*?)```", document.read_text(), re.S):
        if '"nodes"' in text and ('"steps"' in text or '"duration_ms"' in text):
            scenarios[f"{document}: {text[:40]}"] = text
assert len(scenarios) > 12, scenarios.keys()
for place, text in scenarios.items():
    for e in validator.iter_errors(json.loads(text)):
        sys.exit(f"{place}: {e.json_path}: {e.message[:300]}")

step = {"do": "load", "from": ["a"], "to": "b/echo", "protocol": "echo/1.0", "body": ["hi"], "per_second": 5}
scenario = lambda **changes: {"nodes": [{"name": "a"}], "steps": [{**step, **changes}]}
assert validator.is_valid(scenario())
assert validator.is_valid(scenario(per_second="${rate}")), "a variable may stand for a number"
within = {"nodes": [{"name": "a"}], "steps": [{"do": "background", "name": "b", "steps": [{**step, "secnds": 5}]}]}
for wrong in (scenario(secnds=5), scenario(seconds=0), scenario(seconds="5"), scenario(do="laod"), scenario(to=7), within,
              {"nodes": [{"name": "a", "cuont": 2}]}, {"nodes": [{}]}, {"faults": [{"do": "crash", "mode": "flapping"}]}):
    assert not validator.is_valid(wrong), f"this is valid: {wrong}"

for part in ("steps", "workload", "faults"):
    for kind in schema["properties"][part]["items"]["allOf"]:
        word = kind["if"]["properties"]["do"]["const"]
        assert kind["then"].get("description"), f"scenario_schema.cpp does not describe {word} in {part}"

keys = schema["properties"]
assert (keys["signatures"]["default"], keys["seed"]["default"]) == ("some", 1), "a default is what the runner takes"

settings = json.loads(subprocess.check_output([sys.argv[1], "node", "schema"]))
Draft7Validator.check_schema(settings)
with tempfile.TemporaryDirectory() as folder:
    subprocess.run([sys.argv[1], "node", "init", folder + "/a", "--no-passphrase"], check=True, stdout=subprocess.DEVNULL)
    config = {**json.loads(Path(folder, "a/config.json").read_text()), "$schema": "schema.json", "limits": {"queue_bytes": "2 MiB"}}
Draft7Validator(settings).validate(config)
for wrong in ({"lisen": []}, {"log": {"level": "loud"}}, {"engines": [{"name": "e"}]}, {"limits": {"links": 0}}):
    assert not Draft7Validator(settings).is_valid({**config, **wrong}), f"this is valid: {wrong}"
print(f"{len(scenarios)} scenarios are valid")
