#!/usr/bin/env python3
"""Every file that people edit gives the same result however it was saved, and so does pasted text."""

import base64
import hashlib
import json
import os
import subprocess
import textwrap
import unittest
from pathlib import Path

from lab import Lab, Node, answer, new_key, ok, run, said, write

SAVED = {
    "byte order mark": lambda text: text.encode("utf-8-sig"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "PowerShell": lambda text: ("\ufeff" + text.replace("\n", "\r\n")).encode("utf-16-le"),
    "UTF-16 big-endian": lambda text: ("\ufeff" + text).encode("utf-16-be"),
    "blank lines": lambda text: ("\n \n" + text.replace("\n", "\n\n") + "\n").encode(),
    "no final newline": lambda text: text.rstrip("\n").encode(),
}


def pasted(text):
    """The ways in which mail, chats and terminals change a long word."""
    return [f" {text} ", text + "\r\n", "\n  ".join(textwrap.wrap(text, 40)), f"\u00a0{text[:20]}\u200b{text[20:]}"]


class TextFiles(Lab):
    def assert_same_however_saved(self, text, result_of):
        expected = result_of(write("file", text))
        for form, save in SAVED.items():
            with self.subTest(form):
                self.assertEqual(result_of(write("file", save(text))), expected)

    def test_a_key_file(self):
        new_key("key")
        self.assert_same_however_saved(Path("key").read_text(), lambda file: ok("id", "show", file))

    def test_a_group_file(self):
        ok("id", "group", "--threshold", "1", new_key("one"), new_key("two"), "--out", "group")
        self.assert_same_however_saved(Path("group").read_text(), lambda file: ok("id", "show", file))

    def test_a_domain_file_and_a_file_with_its_ticket(self):
        ticket = answer("domain", "show", self.shared("lab.json"))["ticket"]
        for text in Path(self.shared("lab.json")).read_text(), textwrap.fill(ticket) + "\n":
            self.assert_same_however_saved(text, lambda file: answer("domain", "show", file))

    def test_a_file_of_pre_shared_keys(self):
        def old_key_after_rotation(file):
            ok("domain", "psk", "--rotate", file)
            return Path(file).read_text().splitlines()[-1].split()[0]

        self.assert_same_however_saved("# ours\n" + "s3cret" * 6 + "\n", old_key_after_rotation)

    def test_a_scenario(self):
        scenario = json.dumps({"name": "Zoë 🚀", "nodes": [{"name": "n"}], "duration_ms": 100}, indent=1, ensure_ascii=False)
        self.assert_same_however_saved(scenario + "\n", lambda file: "Zoë 🚀" in ok("sim", "run", file) or self.fail())

    def test_a_configuration(self):
        ok("node", "init", "n", "--no-passphrase", "--name", "Zoë 🚀")
        write("n/config.json", SAVED["PowerShell"](Path("n/config.json").read_text()))
        node = Node("n")
        self.addCleanup(node.stop)
        self.assertEqual(node.ready["name"], "Zoë 🚀")
        self.assertEqual(answer("--socket", node.socket, "node", "reload")["needs_restart"], [])

    def test_lines_on_standard_input(self):
        for save in SAVED.values():
            ok("pub", "news", "--stdin", input=save('["ä"]\n["🚀"]\n'))
        count = str(2 * len(SAVED))
        events = ok("--json", "sub", "news", "--history", count, "--count", count).splitlines()
        self.assertEqual([json.loads(event)["body"] for event in events], [["ä"], ["🚀"]] * len(SAVED))
        self.assert_refused("line 3 of standard input", "pub", "news", "--stdin", input=b"\n\nhello\n")

    def test_a_passphrase_file(self):
        ok("id", "new", "--out", "key", env={**os.environ, "HANSE_PASSPHRASE": "pässword 🔑"})
        self.assert_same_however_saved(
            "pässword 🔑\n", lambda file: ok("id", "show", "key", "--check", "--passphrase-file", file))

    def test_a_passphrase_file_from_windows_locks_a_key_with_what_a_person_types(self):
        ok("id", "new", "--out", "key", "--passphrase-file", write("file", SAVED["PowerShell"]("secret\n")))
        ok("id", "show", "key", "--check", env={**os.environ, "HANSE_PASSPHRASE": "secret"})
        self.assert_refused("wrong_passphrase", "id", "show", "key", "--check", env={**os.environ, "HANSE_PASSPHRASE": "secre"})

    def test_spaces_after_a_passphrase_are_pointed_out_and_do_not_lock_anybody_out(self):
        self.assertIn("file:2: the spaces", said(run("id", "new", "--out", "new", "--passphrase-file", write("file", "\nsecret \r\n"))))
        ok("id", "show", write("key", locked_key(b"secret")), "--check", "--passphrase-file", "file")

    def test_a_key_that_was_locked_with_the_bytes_of_such_a_file_opens_by_the_file_and_by_typing(self):
        for form in "byte order mark", "CRLF", "PowerShell", "UTF-16 big-endian":
            with self.subTest(form):
                content = SAVED[form]("pässword 🔑\n")
                key = write("key", locked_key(content.split(b"\n")[0]))
                ok("id", "show", key, "--check", "--passphrase-file", write("file", content))
                if form != "UTF-16 big-endian":
                    ok("id", "show", key, "--check", env={**os.environ, "HANSE_PASSPHRASE": "pässword 🔑"})

    def test_a_key_that_was_locked_with_bytes_that_are_no_text_opens_by_its_file(self):
        for content in "secret".encode("utf-16-le"), b"\xff\xfe\x00\xdcrandom":
            ok("id", "show", write("key", locked_key(content)), "--check", "--passphrase-file", write("file", content))
            self.assert_refused("file:1: .*save the file as UTF-8", "id", "new", "--out", "new", "--passphrase-file", "file")

    def test_a_long_text_keeps_the_characters_that_span_two_pieces(self):
        new_key("rockets.key")
        ok("topic", "create", "--key", "rockets.key", "--domain", "lab", "--name", "rockets")
        ok("topic", "keep", "rockets")
        body = "x" + "🚀" * 5000
        ok("pub", "rockets", "--stdin", input=SAVED["PowerShell"](f'["{body}"]\n["x{body}"]\n'))
        events = ok("--json", "sub", "rockets", "--history", "2", "--count", "2").splitlines()
        self.assertEqual([json.loads(event)["body"] for event in events], [[body], ["x" + body]])

    def test_what_cannot_be_read_is_refused_with_file_line_and_cause(self):
        text = '{\n"name": "Zoë"\n}\n'
        for content, pattern in [(text.encode("latin-1"), "file:2: .*not UTF-8"),
                                 (text.encode("utf-32"), "file:1: .*UTF-32"),
                                 (text.encode("utf-16-le"), "file:1: .*UTF-16 without a byte order mark"),
                                 (text.encode("utf-16-be"), "file:1: .*UTF-16 without a byte order mark"),
                                 (text.replace("ë", "\ud83d").encode("utf-16", "surrogatepass"), "file:2: .*half a character"),
                                 (text.encode("utf-16")[:-1], "file:3: .*UTF-16"),
                                 (text.replace('"name"', "“name”").encode(), "file:2: .*typographic")]:
            self.assert_refused(pattern, "sim", "run", write("file", content))

    def test_a_ticket_with_a_stray_character_is_refused_with_that_character(self):
        other = Node("c")
        self.addCleanup(other.stop)
        domain = answer("domain", "show", self.shared("lab.json"))
        for command, ticket in (["add"], other.ready["ticket"]), (["domain", "show"], domain["ticket"]):
            for text, why in ((f"\u201c{ticket}\u201d", "character 1 is the quotation mark U+201C"), (f'"{ticket}"', 'the quotation mark "'),
                              (f"<{ticket}", "character 1 is <"), (f"{ticket}.", f"character {len(ticket) + 1} is ."),
                              (f"{ticket[:20]}\u200e{ticket[20:]}", "character 21 is the invisible U+200E")):
                self.assertIn(why, said(run(*command, text)))

    def test_tickets_identities_and_capabilities_may_be_pasted_with_spaces(self):
        other = Node("b")
        self.addCleanup(other.stop)
        domain = answer("domain", "show", self.shared("lab.json"))
        for ticket in pasted(other.ready["ticket"]):
            self.assertEqual(answer("add", ticket)["identity"], other.ready["identity"])
        self.assertEqual(answer("add", *textwrap.wrap(other.ready["ticket"]))["identity"], other.ready["identity"])
        for identity in pasted(other.ready["identity"]):
            self.assertEqual(answer("trust", identity, "99")["identity"], other.ready["identity"])
        for ticket in pasted(domain["ticket"]):
            self.assertEqual(answer("domain", "show", ticket)["domain"], domain["domain"])
        for capability in pasted(ok("put", "-", input=b"hello")):
            self.assertEqual(ok("get", capability, "-o", "-"), "hello")
        self.assertIn("bad_checksum", said(run("add", other.ready["ticket"][:60] + " " + other.ready["ticket"][61:])))


def locked_key(passphrase):
    """Returns a key file that is encrypted with exactly these bytes. The cipher is that of the openssl program."""
    Path("plain").unlink(missing_ok=True)
    new_key("plain")
    identity_line, _, plain, _ = Path("plain").read_text().splitlines()
    salt, start = os.urandom(16), os.urandom(16)
    secret = hashlib.scrypt(passphrase, salt=salt, n=2, r=8, p=1, dklen=32)
    encrypted = subprocess.run(["openssl", "enc", "-aes-256-cbc", "-K", secret.hex(), "-iv", start.hex()],
                               input=base64.b64decode(plain), stdout=subprocess.PIPE, check=True).stdout

    def der(tag, *parts):
        body = b"".join(parts)
        return bytes([tag, len(body)] if len(body) < 128 else [tag, 0x81, len(body)]) + body

    def oid(digits):
        return der(6, bytes.fromhex(digits))

    scrypt = der(0x30, oid("2b06010401da47040b"), der(0x30, der(4, salt), *(der(2, bytes([n])) for n in (2, 8, 1))))
    cipher = der(0x30, oid("60864801650304012a"), der(4, start))
    whole = der(0x30, der(0x30, oid("2a864886f70d01050d"), der(0x30, scrypt, cipher)), der(4, encrypted))
    body = textwrap.fill(base64.b64encode(whole).decode(), 64)
    return f"{identity_line}\n-----BEGIN ENCRYPTED PRIVATE KEY-----\n{body}\n-----END ENCRYPTED PRIVATE KEY-----\n"


if __name__ == "__main__":
    unittest.main()
