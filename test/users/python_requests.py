#!/usr/bin/env python3
"""The Python package sends only requests and arguments that the node declares, and reads only declared fields of their
results. Usage: python_requests.py HANSE

The test reads the package's source. It follows a result through variables, loops and subscripts within one function.
"""

import ast
import json
import unittest

from lab import SOURCES, ok

SENDERS = {"ask", "look", "list_all", "request"}  # methods whose first argument is a request's name
OF_THE_CONNECTION = {"command", "channel"}


def text_of(node):
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else None


def fields_of(form):
    return {field["key"]: field for field in form.get("fields", ())}


class Function:
    """Finds the mistakes in one function."""

    def __init__(self, tree, catalogue):
        self.catalogue = catalogue
        self.nodes = list(ast.walk(tree))
        self.sent, self.read, self.mistakes = set(), set(), set()
        self.sources = {}  # for each variable, its values as (expression, whether the variable is an item of that)
        for node in self.nodes:
            if isinstance(node, ast.Assign):
                for target in node.targets:
                    self.note_source(target, node.value)
            elif isinstance(node, (ast.AnnAssign, ast.NamedExpr)) and node.value:
                self.note_source(node.target, node.value)
            elif isinstance(node, (ast.For, ast.comprehension)):
                self.note_source(node.target, node.iter, True)
        for node in self.nodes:
            self.check_request(node)
            self.form_of(node)

    def note_source(self, target, value, is_item=False):
        if isinstance(target, ast.Name):
            self.sources.setdefault(target.id, []).append((value, is_item))
        elif isinstance(target, ast.List) and len(target.elts) == 1 and not is_item:
            self.note_source(target.elts[0], value, True)

    def keys_in(self, node, seen=()):
        """Returns the keys that a dict is known to get."""
        if isinstance(node, ast.Dict):
            return {key for name, value in zip(node.keys, node.values)
                    for key in ({text_of(name)} - {None} if name else self.keys_in(value, seen))}
        if isinstance(node, ast.IfExp):
            return self.keys_in(node.body, seen) | self.keys_in(node.orelse, seen)
        if isinstance(node, ast.Name) and node.id not in seen:
            stored = {text_of(n.slice) for n in self.nodes if isinstance(n, ast.Subscript) and isinstance(n.ctx, ast.Store)
                      and isinstance(n.value, ast.Name) and n.value.id == node.id} - {None}
            return stored.union(*(self.keys_in(value, (*seen, node.id)) for value, _ in self.sources.get(node.id, ())))
        return set()

    def request_in(self, node):
        """Returns the name and the known arguments of the request that an expression makes, or None."""
        if isinstance(node, ast.Dict):
            names = [text_of(value) for key, value in zip(node.keys, node.values) if text_of(key) == "command"]
            return (names[0], self.keys_in(node)) if names and names[0] else None
        if not (isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.args):
            return None
        if node.func.attr in SENDERS and text_of(node.args[0]):
            return text_of(node.args[0]), {key for k in node.keywords for key in ({k.arg} if k.arg else self.keys_in(k.value))}
        return self.request_in(node.args[0]) if node.func.attr == "exchange" else None

    def check_request(self, node):
        if request := self.request_in(node):
            name, keys = request
            self.sent.add(name)
            if name not in self.catalogue:
                self.mistakes.add(f"line {node.lineno}: there is no request {name}")
                return
            unknown = keys - OF_THE_CONNECTION - fields_of(self.catalogue[name]["arguments"]).keys()
            self.mistakes |= {f"line {node.lineno}: {name} has no argument {key}" for key in unknown}

    def member(self, form, key, node):
        if not form or form["type"] != "object":
            return form and form.get("items")
        if text_of(key) is None:
            return None
        self.read.add(text_of(key))
        if text_of(key) not in fields_of(form):
            self.mistakes.add(f"line {node.lineno}: the result has no field {text_of(key)}")
        return fields_of(form).get(text_of(key))

    def form_of(self, node, seen=()):
        """Returns the declared form of an expression's value, or None if that is no known part of a result."""
        if isinstance(node, ast.Await):
            return self.form_of(node.value, seen)
        if isinstance(node, ast.Subscript) and not isinstance(node.slice, ast.Slice):
            return self.member(self.form_of(node.value, seen), node.slice, node)
        if isinstance(node, ast.Name) and node.id not in seen:
            forms = [(self.form_of(value, (*seen, node.id)), is_item) for value, is_item in self.sources.get(node.id, ())]
            forms = [form.get("items") if form and is_item else form for form, is_item in forms]
            return forms[0] if forms and all(form == forms[0] for form in forms) else None
        if not (isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.args):
            return None
        if node.func.attr == "get":
            return self.member(self.form_of(node.func.value, seen), node.args[0], node)
        name, _ = self.request_in(node) or (None, None)
        reply = self.catalogue.get(name, {}).get("reply")
        return self.member(reply, node.args[1], node) if node.func.attr == "list_all" and reply else reply


class PythonRequests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.catalogue = {request["command"]: request for request in json.loads(ok("node", "requests"))["requests"]}

    def functions_in(self, source):
        return [Function(node, self.catalogue) for node in ast.walk(ast.parse(source))
                if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))]

    def test_the_package_keeps_to_the_catalogue(self):
        found = [(file.name, function) for file in sorted((SOURCES / "apps/python/hanse").rglob("*.py"))
                 for function in self.functions_in(file.read_text())]
        self.assertEqual([f"{name}, {mistake}" for name, function in found for mistake in sorted(function.mistakes)], [])
        self.assertLessEqual({"status", "host_engine", "topic_events", "content_get", "domain_expel"},
                             {name for _, function in found for name in function.sent})
        self.assertLessEqual({"identity", "predecessors", "rtt_us"}, {key for _, function in found for key in function.read})

    def test_a_wrong_request_argument_or_field_is_found(self):
        for body, mistake in (('await link.look("domain_memberz")', "no request domain_memberz"),
                              ('await link.ask("domain_leave", forced=True)', "no argument forced"),
                              ('more = {"lvl": 1} if x else {}; await link.ask("domain_promote", **more)', "no argument lvl"),
                              ('connection.open({"command": "domain_find", "name": 1})', "no argument name"),
                              ('[m["rank"] for m in (await link.look("domain_members"))["members"]]', "no field rank"),
                              ('left = await link.exchange({"command": "domain_leave"}); left.get("lost")', "no field lost")):
            [function] = self.functions_in(f"async def f(): {body}")
            self.assertIn(mistake, " ".join(function.mistakes))


if __name__ == "__main__":
    unittest.main()
