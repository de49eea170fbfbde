"""`hanse http` with engines in Python and C++. Usage: run.sh HANSE ingress_test.py PLUGIN"""

import asyncio
import dataclasses
import http.client
import json
import os
import shutil
import socket
import subprocess
import sys
import unittest

import hanse
from kit import NodeTest, wait_for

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

    async def test_many_clients_call_at_once(self):
        answers = await asyncio.gather(*(self.post("/lots/top/visit") for _ in range(100)))
        self.assertEqual(sorted(answers), [(200, count) for count in range(1, 101)])

    async def output_of(self, *words):
        if not shutil.which(words[0]):
            self.skipTest(f"{words[0]} is not installed")
        return await asyncio.to_thread(subprocess.check_output, words, text=True)

    async def test_curl_calls_an_engine(self):
        self.assertEqual(await self.output_of("curl", "-sf", "--noproxy", "*", "-H", f"Authorization: Bearer {self.token}", "-d",
                                              '{"times": 5}', f"{self.url}/lots/top/visit"), "5")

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
