"""`hanse http` with engines in Python and C++. Usage: run.sh HANSE ingress_test.py PLUGIN"""

import asyncio
import dataclasses
import enum
import http.client
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import typing
import unittest

import hanse
from kit import NodeTest, is_sanitized, wait_for

PLUGIN = os.path.abspath(sys.argv.pop(1))


@dataclasses.dataclass
class Lot:
    product: str
    grams: int = 0
    seal: bytes = b""
    maker: hanse.Identity | None = None


@dataclasses.dataclass
class Count:
    value: int = 0


class Lots:
    def __init__(self, context):
        self.store = context.store

    def add(self, caller, number: str, lot: Lot) -> int:
        self.store[number] = lot
        self.store["added"] = self.store.get("added", 0) + 1
        return self.store["added"]

    def find(self, caller, number: str) -> Lot:
        if number not in self.store:
            raise hanse.Error("not_found", f"there is no lot {number}")
        return hanse.convert(self.store[number], Lot)

    def visit(self, caller, shelf: hanse.Object[Count], times: int = 1) -> int:
        shelf.state.value += times
        return shelf.state.value

    def numbers(self, caller, count: int) -> tuple[int, ...]:
        return tuple(range(count))

    def who(self, caller) -> str:
        return caller

    def crash(self, caller) -> None:
        raise ValueError("sold out")

    def erase_all(self, caller) -> None:
        raise AssertionError("a web client has reached a handler that has a rule")


Colour = enum.Enum("Colour", {"RED": "red", "BLUE": "it's\tblue"})
Sides = enum.Flag("Sides", "FRONT BACK")


class Odd:
    def label(self, caller, label: int | str) -> int | str:
        return label

    def kind(self, caller, label: int | str) -> str:
        return type(label).__name__

    def anything(self, caller, value):
        return value

    def halve(self, caller, number: float) -> float:
        return number / 2

    def zeros(self, caller, count: int) -> bytes:
        return bytes(count)

    def visit(self, caller, name: str) -> None:
        pass

    def visit_by_key(self, caller) -> None:
        pass


class Http(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.a = await self.start(plugins=[PLUGIN], engines=[
            {"name": "mirror", "type": "mirror", "handler_callers": {"who": {"identities": []}}}, {"name": "sums", "type": "calculator"}])
        self.food = await self.a.create_domain("food")
        self.lots = await self.a.durable_engine("lots/1.0", name="lots", serves=[self.food],
                                                handler_callers={"erase_all": {"identities": []}})(Lots)
        self.recalls = await self.food.topic("recalls")
        await self.serve()

    async def serve(self, *more):
        words = ["--json", "http", "lots", "mirror", "later", "--domain", "food:lots/1.0", "--topic", "recalls", "--listen", "127.0.0.1:0"]
        self.server = subprocess.Popen(self.command(*words, "--directory", self.folder / "http", *more), stdout=subprocess.PIPE, text=True)
        self.addCleanup(self.stop, self.server)
        said = await asyncio.to_thread(lambda: json.loads("".join(iter(self.server.stdout.readline, "}\n")) + "}"))
        self.url, self.identity = said["url"], said["identity"]
        self.port = int(self.url.rpartition(":")[2])
        self.assertEqual(os.stat(said["token_file"]).st_mode & 0o777, 0o600)
        with open(said["token_file"]) as file:
            self.token = file.read().strip()

    def stop(self, server):
        server.terminate()
        server.wait()
        server.stdout.close()

    def open(self, method, path, body=None, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        self.addCleanup(connection.close)
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request(method, path, body, {"Authorization": f"Bearer {self.token}"} | named)
        return connection.getresponse()

    async def post(self, path, body=None, **headers):
        def exchange():
            response = self.open("POST", path, None if body is None else json.dumps(body), **headers)
            self.headers = response.headers
            return response.status, json.load(response)

        return await asyncio.to_thread(exchange)

    async def fetch(self, *request, **headers):
        def exchange():
            response = self.open(*request, **headers)
            return response.status, response.read()

        return await asyncio.to_thread(exchange)

    def begin(self, line, rest="\r\n"):
        """Returns a client that has sent a request or its beginning, and can hold little of the response."""
        client = self.enterContext(socket.socket())
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.settimeout(60)
        client.connect(("127.0.0.1", self.port))
        client.sendall(f"{line}\r\nHost: a\r\nAuthorization: Bearer {self.token}\r\n{rest}".encode())
        return client

    async def status_at(self, client):
        return int((await asyncio.to_thread(client.recv, 12, socket.MSG_WAITALL))[9:])

    def figure(self, name, file="status"):
        return int(re.search(name + r":\s*(\d+)", pathlib.Path(f"/proc/{self.server.pid}/{file}").read_text())[1])

    def assert_grown_less(self, before_kib, mib):
        if not is_sanitized():
            self.assertLess(self.figure("VmHWM") - before_kib, mib << 10)

    async def serve_files(self, *more):
        self.stop(self.server)
        await self.serve("--files", "food", *more)

    async def refusal(self, *request, **headers):
        status, body = await self.post(*request, **headers)
        self.detail = body["error"]["detail"]
        return status, body["error"]["code"], body["error"]["outcome"]

    async def test_a_call_takes_and_returns_json_with_the_names_of_fields(self):
        lot = {"product": "cake", "grams": str(2**62), "seal": "AP8=", "maker": self.identity}
        self.assertEqual(await self.post("/lots/add", {"number": "7", "lot": lot}), (200, 1))
        self.assertEqual(await self.post("/lots/find", {"number": "7"}), (200, lot))
        self.assertEqual((await self.a.remote(self.lots).find("7"))["seal"], b"\x00\xff")

    async def test_a_request_may_spell_its_values_as_the_shell_does(self):
        lot = {"product": "cake", "seal": {"$bytes": "00ff"}, "maker": {"$identity": self.identity}}
        self.assertEqual(await self.post("/lots/add", {"number": "7", "lot": lot}), (200, 1))
        self.assertEqual(await self.post("/lots/find", {"number": "7"}), (200, {**lot, "grams": 0, "seal": "AP8=", "maker": self.identity}))

    async def test_a_struct_of_cpp_has_its_names_and_its_fallbacks(self):
        job = {"text": "print", "priority": 3, "queue": "main", "tries": [], "owner": None}
        self.assertEqual(await self.post("/mirror/copy", {"text": "print"}), (200, job))
        plan = {"first": job, "later": {"5": [job]}, "points": [[1, ["a", 0.5]]], "days": [1, 2], "gaps": [None, 4],
                "reading": {"mirroring::kelvin": {"degrees": 4.5}}}
        self.assertEqual(await self.post("/mirror/copy", plan), (200, plan))

    async def test_a_value_that_is_read_and_written_back_keeps_the_fields_that_its_engine_does_not_know(self):
        await self.a.remote(self.lots).add("7", {"product": "cake", "allergens": "nuts"})
        _, lot = await self.post("/lots/find", {"number": "7"})
        self.assertEqual(lot["$unknown"], {"allergens": "nuts"})
        self.assertEqual(await self.post("/lots/add", {"number": "7", "lot": lot | {"grams": 5}}), (200, 2))
        stored = await self.a.remote(self.lots).find("7")
        self.assertEqual((stored["grams"], stored["allergens"]), (5, "nuts"))

    async def test_any_number_of_results_is_a_list_if_the_number_varies(self):
        self.assertEqual([(await self.post("/lots/numbers", [count]))[1] for count in range(3)], [[], [0], [0, 1]])

    async def test_objects_and_domains_can_be_addressed(self):
        self.assertEqual(await self.post("/lots/top%2Fleft/visit"), (200, 1))
        self.assertEqual(await self.post("/lots/top%2Fleft/visit", {"times": 2}), (200, 3))
        self.assertEqual(await self.post("/food/top%2Fleft/visit"), (200, 4))

    async def test_a_wrong_field_is_named(self):
        for lot, field in ({"prodct": "cake"}, "lot.prodct"), ({}, "lot.product"), ({"product": "cake", "grams": "x"}, "lot.grams"):
            self.assertEqual(await self.refusal("/lots/add", {"number": "7", "lot": lot}), (400, "schema_mismatch", "unhandled"))
            self.assertIn(field, self.detail)

    async def test_an_error_has_a_fitting_status_with_its_code_and_outcome(self):
        self.assertEqual(await self.refusal("/lots/find", {"number": "8"}), (404, "not_found", "failed"))
        self.assertEqual(await self.refusal("/lots/crash"), (500, "engine_error", "failed"))
        self.assertEqual(await self.refusal("/later/anything"), (503, "engine_down", "unhandled"))
        self.assertIn("Retry-After", self.headers)

    async def test_a_call_in_doubt_never_looks_safe_to_repeat(self):
        class Slow:
            async def wait(self, caller) -> None:
                await asyncio.sleep(1.7)

        await self.a.engine("slow/1.0", name="later")(Slow)
        self.stop(self.server)
        await self.serve("--timeout", "1")
        status, _, outcome = await self.refusal("/later/wait")
        self.assertEqual((status, outcome, self.headers["Retry-After"]), (500, "in_doubt", None))

    async def test_an_idempotency_key_holds_across_a_restart_of_the_command(self):
        call = "/lots/add", {"number": "7", "lot": {"product": "cake"}}
        self.assertEqual(await self.post(*call, Idempotency_Key="order-1"), (200, 1))
        self.stop(self.server)
        await self.serve()
        self.assertEqual(await self.post(*call, Idempotency_Key="order-1"), (200, 1))
        self.assertEqual(await self.post(*call, Idempotency_Key="order-2"), (200, 2))

    async def test_an_idempotency_key_is_read_as_it_was_sent(self):
        call = "/lots/add", {"number": "7", "lot": {"product": "cake"}}
        self.assertEqual(await self.refusal(*call, Idempotency_Key=""), (400, "bad_value", "unhandled"))
        self.assertEqual(await self.post(*call, Idempotency_Key="order-A"), (200, 1))
        self.assertEqual(await self.post(*call, Idempotency_Key="order-%41"), (200, 2))

    async def test_a_body_counts_only_if_a_proxy_would_see_the_same_end(self):
        def status(rest, target="/lots/numbers"):
            with socket.create_connection(("127.0.0.1", self.port), 60) as client:
                client.sendall(f"POST {target} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer  {self.token}\r\n{rest}".encode())
                client.shutdown(socket.SHUT_WR)
                return int(client.recv(100).split()[1])

        for rest in ("Content-Length : 3\r\n\r\n[2]", "Content-Length: 3\n\r\n[2]", "Content-Length: %33\r\n\r\n[2]",
                     "Content-Length: 3\r\nContent-Length: 4\r\n\r\n[2] ", "Transfer-Encoding: chunked\r\n\r\n3\r\n[2]",
                     "Transfer-Encoding: gzip\r\n\r\n[2]", "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n[2]\r\n0\r\n\r\n"):
            self.assertEqual(await asyncio.to_thread(status, rest), 400, rest)
        chunked = "Transfer-Encoding: Chunked\r\n\r\n3\r\n[2]\r\n0\r\nTrailing: 1\r\n\r\n"
        self.assertEqual(await asyncio.to_thread(status, chunked, "http://a/lots/numbers?b?c"), 200)

    async def test_the_health_needs_no_token_and_the_access_log_has_no_query(self):
        self.stop(self.server)
        await self.serve("--access-log", self.folder / "access.log")
        health = await asyncio.to_thread(self.open, "HEAD", "/healthz?token=secret", Authorization="")
        self.assertEqual((health.status, "Date" in health.headers), (200, True))
        self.assertRegex((self.folder / "access.log").read_text(), r'^[^?]*"path":"/healthz","status":200[^?]*$')
        (self.folder / "access.log").rename(self.folder / "rotated.log")
        await asyncio.sleep(1.1)
        await asyncio.to_thread(self.open, "HEAD", "/healthz")
        self.assertEqual((self.folder / "access.log").read_text().count("healthz"), 1)

    @unittest.skipUnless(shutil.which("nginx"), "it needs nginx")
    async def test_the_manuals_nginx_asks_a_stream_to_come_again_while_the_command_is_away(self):
        manual = (pathlib.Path(__file__).resolve().parents[3] / "docs/reference/http.md").read_text()
        locations = manual.split("```nginx\n")[1].split("```")[0].replace("8780", str(self.port))
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        folders = "".join(f"{kind}_temp_path {self.folder};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.folder / "nginx.conf").write_text(f"""daemon off; master_process off; pid nginx.pid; events {{}}
            http {{ {folders} access_log off; server {{ listen 127.0.0.1:{self.port}; {locations} }} }}""")
        self.addCleanup(self.stop, subprocess.Popen(["nginx", "-p", self.folder, "-c", "nginx.conf", "-e", "errors"], stdout=subprocess.PIPE))
        await wait_for((self.folder / "nginx.pid").exists)
        stream = await asyncio.to_thread(self.open, "GET", "/topics/recalls")
        await asyncio.to_thread(next, (line for line in stream if b"ready" in line))
        await asyncio.to_thread(self.stop, self.server)
        again = await asyncio.to_thread(self.open, "GET", "/topics/recalls")
        self.assertEqual((again.status, again.headers["Content-Type"], again.read()), (200, "text/event-stream", b"retry: 1000\n\n"))

    async def test_a_stream_can_begin_with_a_history(self):
        for product in "cake", "pie":
            await self.recalls.publish("recall", Lot(product))
        stream = await asyncio.to_thread(self.open, "GET", "/topics/recalls?history=1")
        self.assertIn(b"pie", await asyncio.to_thread(next, (line for line in stream if b"values" in line)))

    async def test_an_event_source_is_told_to_try_again_while_the_node_is_away(self):
        await self.shell("node", "stop")
        self.assertEqual((await asyncio.to_thread(self.open, "GET", "/healthz")).status, 503)
        self.assertEqual((await asyncio.to_thread(self.open, "GET", "/topics/recalls")).status, 503)
        stream = await asyncio.to_thread(self.open, "GET", "/topics/recalls", Accept="text/event-stream")
        self.assertEqual(stream.status, 200)
        self.assertRegex(stream.read(), b"^retry: 1000\nevent: end\n")

    async def test_an_engine_that_is_upgraded_has_its_new_handler_at_once(self):
        class Newer(Lots):
            def version(self, caller) -> int:
                return 2

        self.assertEqual((await self.refusal("/lots/version"))[0], 404)
        await self.a.durable_engine("lots/1.1", name="lots")(Newer)
        self.assertEqual(await self.post("/lots/version"), (200, 2))

    async def test_a_client_needs_the_token_and_gets_none_of_the_nodes_rights(self):
        self.assertEqual((await self.refusal("/lots/who", Authorization="Bearer " + 64 * "0"))[0], 401)
        self.assertEqual(await self.post("/lots/who"), (200, self.identity))
        self.assertNotEqual(self.identity, (await self.a.status())["identity"])
        for path, body in ("/sums/add", [1, 2]), ("/lots/erase_all", None), ("/mirror/who", [self.identity]):
            self.assertEqual(await self.refusal(path, body), (404, "not_found", "unhandled"))

    async def test_a_request_above_the_limit_is_refused_before_its_body_has_come(self):
        with socket.create_connection(("127.0.0.1", self.port), 5) as client:
            client.sendall(f"POST /lots/add HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {self.token}\r\nContent-Length: {5 << 20}\r\n\r\n".encode())
            self.assertTrue(client.recv(100).startswith(b"HTTP/1.1 413"))

    async def test_a_call_joins_the_trace_of_its_client_and_an_invalid_one_is_ignored(self):
        trace = "4bf92f3577b34da6a3ce929d0e0e4736"
        for parent in f"00-{trace}-00f067aa0ba902b7-03", "nonsense":
            self.assertEqual((await self.post("/lots/who", traceparent=parent))[0], 200)
        self.assertIn('"parentSpanId":"00f067aa0ba902b7"', await self.shell("trace", trace, "--otlp"))

    async def test_a_topic_is_a_stream_of_events_that_resumes_after_the_last_one(self):
        def next_event(stream):
            while "data" not in (fields := dict(line.decode().strip().split(": ", 1) for line in iter(stream.readline, b"\n") if b": " in line)):
                pass
            return fields

        stream = await asyncio.to_thread(self.open, "GET", "/topics/recalls")
        self.assertEqual((await asyncio.to_thread(next_event, stream))["event"], "ready")
        await self.recalls.publish("recall", Lot("cake"))
        first = await asyncio.to_thread(next_event, stream)
        self.assertEqual(json.loads(first["data"])["values"][1]["product"], "cake")
        stream.close()
        await self.recalls.publish("recall", Lot("pie"))
        resumed = await asyncio.to_thread(self.open, "GET", "/topics/recalls", Last_Event_ID=first["id"])
        await asyncio.to_thread(next_event, resumed)
        self.assertEqual(json.loads((await asyncio.to_thread(next_event, resumed))["data"])["values"][1]["product"], "pie")

    async def test_the_openapi_document_has_the_open_handlers_and_their_types(self):
        document = await asyncio.to_thread(lambda: json.load(self.open("GET", "/openapi.json")))
        self.assertLessEqual({"/lots/add", "/lots/{key}/visit", "/food/find", "/mirror/copy", "/topics/recalls"}, set(document["paths"]))
        self.assertFalse({"/lots/erase_all", "/mirror/who"} & set(document["paths"]))
        self.assertEqual(document["components"]["schemas"]["lots_Lot"]["required"], ["product"])

    async def test_the_openapi_document_says_what_is_sent(self):
        await self.a.engine("odd/1.0", name="later")(Odd)
        document = json.loads((await self.fetch("GET", "/openapi.json"))[1])
        schemas = document["components"]["schemas"]
        ids = [operation["operationId"] for path in document["paths"].values() for operation in path.values()]
        with self.subTest("ids"):
            self.assertEqual(sorted(ids), sorted(set(ids)))
        with self.subTest("structs"):
            self.assertEqual((schemas["lots_Lot"]["additionalProperties"], "$unknown" in schemas["lots_Lot"]["properties"]), (False, True))
        with self.subTest("integers"):
            self.assertEqual(schemas["lots_Lot"]["properties"]["grams"]["format"], "int64")
        with self.subTest("floats"):
            self.assertEqual(await self.post("/later/halve", [{"$float": "inf"}]), (200, {"$float": "inf"}))
            self.assertIn("schemas/Float", str(document["paths"]["/later/halve"]["post"]["responses"]))
            self.assertIn("$float", str(schemas["Float"]))
        with self.subTest("events"):
            await self.recalls.publish("recall")
            stream = await asyncio.to_thread(self.open, "GET", "/topics/recalls?history=1")
            line = await asyncio.to_thread(next, (line for line in stream if b"values" in line))
            self.assertEqual(set(json.loads(line.removeprefix(b"data: "))), set(schemas["Event"]["required"]))
            self.assertIn("schemas/Event", str(document["paths"]["/topics/recalls"]))

    async def test_the_openapi_document_has_the_members_of_enums(self):
        class Painter:
            def paint(self, caller, colours: list[Colour], sides: Sides, coats: typing.Literal[1, 2]) -> Colour:
                return colours[0]

        await self.a.engine("painter/1.0", name="later")(Painter)
        await self.shell("engine", "spawn", "shelf", "--type", "shelf")
        self.stop(self.server)
        await self.serve("shelf")
        document = json.loads((await self.fetch("GET", "/openapi.json"))[1])
        given = document["paths"]["/later/paint"]["post"]["requestBody"]["content"]["application/json"]["schema"]["properties"]
        self.assertEqual([given["colours"]["items"].get("enum"), given["sides"].get("enum"), given["coats"].get("enum")],
                         [["red", "it's\tblue"], None, [1, 2]])
        grade = document["components"]["schemas"]["shelf_jar"]["properties"]["how"]
        self.assertEqual((grade["enum"], grade["x-enum-varnames"]), ([0, 1], ["plain", "fine"]))

    async def test_a_large_integer_stays_an_integer_in_a_union_with_text(self):
        await self.a.engine("odd/1.0", name="later")(Odd)
        digits = str(2**60 + 1)
        self.assertEqual(await self.post("/later/label", [2**60 + 1]), (200, {"$integer": digits}))
        self.assertEqual(await self.post("/later/kind", [{"$integer": digits}]), (200, "int"))
        self.assertEqual([await self.post("/later/label", [label]) for label in (digits, 7)], [(200, digits), (200, 7)])

    async def test_many_clients_call_at_once(self):
        answers = await asyncio.gather(*(self.post("/lots/top/visit") for _ in range(100)))
        self.assertEqual(sorted(answers), [(200, count) for count in range(1, 101)])

    async def test_a_connection_takes_no_thread_and_has_a_limit_on_its_headers(self):
        clients = [self.begin("GET /healthz HTTP/1.1") for _ in range(50)]
        self.assertEqual([await self.status_at(client) for client in clients], 50 * [200])
        self.assertLess(self.figure("Threads"), 5)
        self.assertEqual(await self.status_at(self.begin("GET /healthz HTTP/1.1", 300 * "a:\r\n" + "\r\n")), 400)

    async def test_a_client_of_http_1_0_gets_no_chunks_and_may_keep_its_connection(self):
        client = self.begin("GET /healthz HTTP/1.0", "Connection: keep-alive\r\nRange: pages=1\r\n\r\n")
        self.assertRegex(await asyncio.to_thread(client.recv, 1000), b"(?s)^HTTP/1.1 200.*Connection: keep-alive")
        with self.begin("GET /topics/recalls HTTP/1.0").makefile("rb") as stream:
            self.assertNotIn(b"chunked", await asyncio.to_thread(b"".join, iter(stream.readline, b"\r\n")))
            self.assertEqual(await asyncio.to_thread(stream.readline), b"retry: 1000\n")

    async def test_a_stream_resumes_at_an_id_with_hundreds_of_publishers(self):
        cursor = f"{self.recalls.identity};0" + "".join(f";{hanse.Key().identity}:0:1700000000000.1" for _ in range(350))
        stream = await asyncio.to_thread(self.open, "GET", "/topics/recalls", Last_Event_ID=cursor)
        self.assertEqual(await asyncio.to_thread(next, (line for line in stream if b"event" in line)), b"event: ready\n")

    async def test_stalled_streams_leave_their_events_at_the_node(self):
        before = self.figure("VmHWM")
        self.assertEqual([await self.status_at(self.begin("GET /topics/recalls HTTP/1.1")) for _ in range(20)], 20 * [200])
        stream = await asyncio.to_thread(self.open, "GET", "/topics/recalls")
        for number in range(200):
            await self.recalls.publish(number, 20_000 * "x")
        await asyncio.to_thread(next, (line for line in stream if b'"values":[199' in line))
        self.assert_grown_less(before, 15)

    async def test_streams_end_while_large_events_fill_their_memory(self):
        clients = [self.begin("GET /topics/recalls HTTP/1.1") for _ in range(20)]
        self.assertEqual([await self.status_at(client) for client in clients], 20 * [200])
        await self.recalls.publish(4_000_000 * "x")

        def news(client):
            text = b""
            while not (found := re.search(b"values|queue_full", text)):
                text += client.recv(1000) or self.fail(text)
            return found[0]

        self.assertEqual({await asyncio.to_thread(news, client) for client in clients}, {b"values", b"queue_full"})

    async def test_large_calls_and_answers_have_a_bound_and_small_ones_pass(self):
        await self.a.engine("odd/1.0", name="later")(Odd)
        with self.subTest("answers"):
            statuses = [await self.status_at(self.begin("POST /later/zeros HTTP/1.1", "Content-Length: 10\r\n\r\n[13000000]")) for _ in range(5)]
            self.assertEqual((statuses[0], statuses[-1]), (200, 500))
        stalled = [self.begin("POST /later/kind HTTP/1.1", f"Content-Length: {4 << 20}\r\n\r\n" + 40_000 * " ") for _ in range(8)]
        self.assertEqual(await self.post("/later/kind", ["small"]), (200, "str"))
        large = asyncio.create_task(self.post("/later/kind", [40_000 * "x"]))
        self.assertFalse((await asyncio.wait([large], timeout=1))[0])
        stalled[0].close()
        self.assertEqual(await large, (200, "str"))

    async def test_a_file_is_put_and_fetched_in_little_memory(self):
        await self.serve_files()
        before = self.figure("VmHWM")
        for data in b"", os.urandom(24 << 20):
            status, put = await self.fetch("POST", "/files/food?lease_ms=60000", iter([data]) if data else data)
            self.assertEqual((status, json.loads(put)["bytes"]), (200, len(data)))
            self.assertTrue(await self.fetch("GET", "/files/food", Hanse_Capability=json.loads(put)["content"]) == (200, data))
        self.assert_grown_less(before, 12)
        self.assertEqual(await self.fetch("HEAD", "/files/food", Hanse_Capability=json.loads(put)["content"]), (200, b""))

    async def test_files_stay_within_the_named_domains_and_capabilities_out_of_the_log(self):
        await self.a.create_domain("office")
        await self.serve_files("--access-log", self.folder / "access.log")
        secret = (await self.shell("put", "-", "--domain", "food", given="recipe")).strip()
        self.assertEqual(await self.fetch("GET", "/files/food", Hanse_Capability=secret), (200, b"recipe"))
        self.assertEqual((await self.fetch("GET", "/files/office", Hanse_Capability=secret))[0], 404)
        minutes = (await self.shell("put", "-", "--domain", "office", given="minutes")).strip()
        self.assertEqual((await self.fetch("GET", "/files/food", Hanse_Capability=minutes))[0], 404)
        await self.shell("remove", secret, "--domain", "food")
        self.assertEqual((await self.fetch("GET", "/files/food", Hanse_Capability=secret))[0], 404)
        self.assertEqual((await self.fetch("POST", "/files/office", b"a"))[0], 404)
        self.assertEqual((await self.fetch("POST", "/files/food", b"a", Authorization=""))[0], 401)
        self.assertEqual((await self.fetch("GET", f"/files/food?content={secret}"))[0], 400)
        self.assertEqual((await self.fetch("GET", f"/files/food/{secret}/{self.token}"))[0], 404)
        self.assertEqual(await self.refusal("/files/food?replicas=1", "a"), (422, "threshold_not_met", "failed"))
        self.assertIn("urn:eris:", self.detail)
        self.assertNotRegex((self.folder / "access.log").read_text(), f"eris|{self.token}")

    async def test_a_broken_transfer_never_passes_for_a_whole_file(self):
        async def await_blocks(are_stored):
            async with asyncio.timeout(30):
                while bool(await self.shell("block", "ls")) != are_stored:
                    await asyncio.sleep(0.1)

        await self.serve_files()
        for break_off in socket.socket.close, lambda _: self.server.kill():
            client = self.begin("POST /files/food HTTP/1.1", f"Content-Length: {64 << 20}\r\n\r\n")
            await asyncio.to_thread(client.sendall, os.urandom(12 << 20))
            await await_blocks(True)
            break_off(client)
            await await_blocks(False)
        await self.serve("--files", "food")
        capability = json.loads((await self.fetch("POST", "/files/food", os.urandom(4 << 20)))[1])["content"]
        client = self.begin("GET /files/food HTTP/1.0", f"Hanse-Capability: {capability}\r\n\r\n")
        self.assertEqual(await self.status_at(client), 200)
        await self.shell("node", "stop")
        with self.assertRaises(ConnectionResetError), client.makefile("rb") as rest:
            await asyncio.to_thread(rest.read)
        self.assertEqual(await self.refusal("/files/food", "a"), (503, "unreachable", "unhandled"))

    async def output_of(self, *words):
        if not shutil.which(words[0]):
            self.skipTest(f"{words[0]} is not installed")
        return await asyncio.to_thread(subprocess.check_output, words, text=True)

    async def test_curl_calls_an_engine(self):
        self.assertEqual(await self.output_of("curl", "-sf", "--noproxy", "*", "-H", f"Authorization: Bearer {self.token}", "-d",
                                              '{"times": 5}', f"{self.url}/lots/top/visit"), "5")

    async def test_curl_puts_and_fetches_a_file(self):
        await self.serve_files()
        (self.folder / "report").write_text(text := 300_000 * "cake\n")
        curl = "curl", "-sf", "--noproxy", "*", "-H", f"Authorization: Bearer {self.token}", f"{self.url}/files/food"
        put = json.loads(await self.output_of(*curl, "-X", "POST", "-T", self.folder / "report"))
        self.assertTrue(await self.output_of(*curl, "-H", f"Hanse-Capability: {put['content']}") == text)

    async def test_nodejs_can_read_a_large_integer_without_a_declared_type(self):
        await self.a.engine("odd/1.0", name="later")(Odd)
        script = """const [url, token] = process.argv.slice(1)
            const answer = await fetch(url, {method: "POST", headers: {Authorization: `Bearer ${token}`}, body: "[1152921504606846977]"})
            console.log(JSON.parse(await answer.text(), (key, value, {source}) => /^-?\\d{16,}$/.test(source) ? BigInt(source) : value))"""
        self.assertEqual(await self.output_of("node", "--input-type=module", "-e", script, f"{self.url}/later/anything", self.token),
                         "1152921504606846977n\n")

    async def test_nodejs_calls_an_engine(self):
        script = """const [url, token] = process.argv.slice(1)
            const answer = await fetch(url, {method: "POST", headers: {Authorization: `Bearer ${token}`}, body: '{"text": "print"}'})
            console.log((await answer.json()).queue)"""
        self.assertEqual(await self.output_of("node", "--input-type=module", "-e", script, f"{self.url}/mirror/copy", self.token), "main\n")

    async def test_it_ends_cleanly_while_a_stream_is_open(self):
        await asyncio.to_thread(self.open, "GET", "/topics/recalls")
        self.server.terminate()
        await wait_for(lambda: self.server.poll() is not None)
        self.assertEqual(self.server.returncode, 0)


if __name__ == "__main__":
    unittest.main()
