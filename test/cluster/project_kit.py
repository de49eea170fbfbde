"""Draws the project of a user: a program in Python, its modules in the places where Python looks, and its data.

Whenever the program starts, it writes all that it sees of them into a book. Plain Python says what it should see.
"""
import json
import os
import subprocess
import sys
import zipfile
from pathlib import Path

BOOK = Path("/run/book")
RESULTS = "results"  # the program does not look into a folder of this name
PROGRAM = '''
import asyncio, importlib, json, os, pkgutil, sys
import hanse
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "vendor"))

def tree(path):
    if os.path.isdir(path):
        return {name: tree(os.path.join(path, name)) for name in os.listdir(path) if name != "results"}
    with open(path) as file:
        return [file.read(), os.access(path, os.X_OK)]

def look(at):
    try:
        return at()
    except Exception as error:
        return type(error).__name__

class Idle:
    def ping(self, caller: str) -> None: pass

async def main():
    async with hanse.connect() as node:
        await (await node.engine("idle/1.0", name="idle")(Idle())).serve()

with open("/run/book", "a") as book:
    print(json.dumps({
LOOKS    }), file=book)
if sys.argv[-1] != "look":
    asyncio.run(main())
'''
PLACES = "beside", "sys.path", "PYTHONPATH", "archive"
FORMS = "file", "package", "nested package", "package with data", "folder"
FILE_NAMES = ("weights.bin", "two words", "größe", ".hidden", "-n", "it's", "$HOME", "compare_baseline.csv", "compare.csv",
              "compare-plots.json", "compare-record.json", "my-progress.jsonl", "sim-failure-notes.txt", "slurm-notes.out")


class Project:
    def __init__(self, draw, folder, python_path):
        self.draw, self.looks, self.copies, self.files = draw, {}, [], []
        self.root = folder / draw.choice(["project", "my project", "übung"])
        self.root.mkdir()
        os.chdir(self.root)
        self.python_path = [python_path]
        launch = draw.choice(["file", "file in a folder", "module", "module in a folder"])
        self.home = Path("src" if launch.endswith("folder") else ".")
        self.beside = self.home if launch.startswith("file") else Path(".")
        for number in range(10):
            self.add_module(f"m{number}", draw.choice(PLACES), draw.choice(FORMS), draw.random() < 0.3)
        for number in range(3):
            self.add_data(Path(draw.choice(["", "inputs"]), f"data{number}"))
        if draw.random() < 0.3:
            self.copies = ["."]
        looks = "".join(f"        {name!r}: look(lambda: {look}),\n" for name, look in self.looks.items())
        self.write(self.home / "main.py", PROGRAM.replace("LOOKS", looks))
        self.files.pop()
        program = [str(self.home / "main.py")] if launch.startswith("file") else ["-m", ".".join([*self.home.parts, "main"])]
        self.command = ["python3", *program]
        self.out = str(Path(draw.choice([".", "..", *(name for name in self.copies if os.path.isdir(name))]), RESULTS))

    def write(self, path, text):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        self.files.append(path)

    def value(self):
        return f"V = {self.draw.randrange(10**8, 10**9)}\n"

    def link(self, path, target):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.symlink_to(self.draw.choice([target.absolute(), os.path.relpath(target, path.parent)]))

    def add_module(self, name, place, form, is_linked):
        files, imported = {"file": ([f"{name}.py"], name), "package": ([f"{name}/__init__.py"], name),
                           "nested package": ([f"{name}/__init__.py", f"{name}/inner/part.py"], f"{name}.inner.part"),
                           "package with data": ([f"{name}/__init__.py", f"{name}/table.txt"], name),
                           "folder": ([f"{name}/part.py"], f"{name}.part")}[form]
        look = f"importlib.import_module({imported!r})"
        look = f"{look} and pkgutil.get_data({name!r}, 'table.txt').decode()" if form == "package with data" else f"{look}.V"
        self.looks[f"{name}: {'linked ' * is_linked}{form}, {place}"] = look
        folder = {"beside": self.beside, "sys.path": self.home / "vendor", "PYTHONPATH": Path("lib", f"for_{name}"),
                  "archive": Path("lib", f"{name}.zip")}[place]
        if place in ("PYTHONPATH", "archive"):
            self.python_path.append(str(self.draw.choice([folder, folder.absolute()])))
        if place == "archive":
            folder.parent.mkdir(exist_ok=True)
            with zipfile.ZipFile(folder, "w") as archive:
                for inner in {os.path.dirname(file) for file in files} - {""}:
                    archive.mkdir(inner)
                for file in files:
                    archive.writestr(file, self.value())
            return
        store = Path("..", "elsewhere") if is_linked else folder
        for file in files:
            self.write(store / file, self.value())
        if is_linked:
            top = Path(files[0]).parts[0]
            self.link(folder / top, store / top)

    def add_data(self, path):
        self.copies.append(self.draw.choice([str(path), f"./{path}", str(path.absolute())]))
        self.looks[str(path)] = f"tree({str(path)!r})"
        if self.draw.random() < 0.2:
            return self.write(path, self.value())
        for name in self.draw.sample(FILE_NAMES, 5):
            file = path / self.draw.choice(["", "deep/er"]) / name
            kind = self.draw.choice(["file", "file", "program", "link", "empty folder"])
            if kind == "empty folder":
                file.mkdir(parents=True)
            elif kind == "link":
                self.write(target := Path("..", "elsewhere", f"{path.name} {name}"), self.value())
                self.link(file, target)
            else:
                self.write(file, self.value())
                file.chmod(0o755 if kind == "program" else 0o644)

    def change(self):
        """Changes a file as a user would, and says how."""
        file, other = self.draw.sample(self.files, 2)
        how = self.draw.choice(["edit", "edit", "swap", "rename", "remove"])
        if how == "edit":
            times = file.stat()
            file.write_text(self.value())
            os.utime(file, ns=(times.st_atime_ns, times.st_mtime_ns))
        elif how == "swap":
            texts = file.read_text(), other.read_text()
            other.write_text(texts[0])
            file.write_text(texts[1])
            return f"swap {file} and {other}"
        else:
            self.files.remove(file)
            file.rename(file.with_name(f"old_{file.name}")) if how == "rename" else file.unlink()
        return f"{how} {file}"

    def view(self, env):
        """Returns what the program sees without Hanse."""
        subprocess.run([sys.executable, *self.command[1:], "look"], env=env, check=True)
        return read_book()[0]


def read_book():
    """Returns what the program has seen at each start since the last reading."""
    lines = BOOK.read_text().splitlines() if BOOK.exists() else []
    BOOK.unlink(missing_ok=True)
    return [json.loads(line) for line in lines]
