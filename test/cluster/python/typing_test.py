"""The Python examples of the guides and the templates of engines pass `mypy --strict`, and so does the package.
Usage: run.sh HANSE typing_test.py"""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
IMPORTS = "import asyncio, dataclasses, secrets, hanse; from hanse import Collector, Group, Key, Signed"

if not shutil.which("mypy"):
    print("SKIPPED: mypy is not installed")
    sys.exit(77)

examples = {f"template_{path.parent.name}": path.read_text(encoding="utf-8") for path in ROOT.glob("apps/templates/*/NAME.py.in")}
for guide in ROOT.glob("docs/guide/*.md"):
    text = guide.read_text(encoding="utf-8")
    for block in re.finditer(r"```python\n(.*?)```", text, re.DOTALL):
        line = text.count("\n", 0, block.start()) + 1
        if "truck_api" in block[1] or "import farm" in block[1]:  # a generated module; contracts_test.py checks those
            continue
        examples[f"guide_{guide.stem}_{line}".replace("-", "_")] = IMPORTS + "\n" * line + block[1]  # with the guide's line numbers
assert any("calculator/1.0" in example for example in examples.values()), "the guide has lost its first engine"

with tempfile.TemporaryDirectory() as folder:
    for name, example in examples.items():
        pathlib.Path(folder, name + ".py").write_text(example, encoding="utf-8")
    environment = {**os.environ, "MYPYPATH": str(ROOT / "apps/python"), "PYTHONPATH": ""}  # mypy reports no errors in installed code
    sys.exit(subprocess.run(["mypy", "--strict", *(name + ".py" for name in examples)], cwd=folder, env=environment).returncode)
