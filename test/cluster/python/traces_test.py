"""Traces through processes in C++ and Python, and `hanse trace`. Usage: run.sh HANSE traces_test.py"""

import asyncio
import dataclasses
import email.utils
import http.server
import json
import re
import shutil
import ssl
import subprocess
import threading
import time
import unittest.mock

import hanse
from kit import PROGRAM, NodeTest, wait_for


def text_in(attributes, key):
    [value] = [a["value"]["stringValue"] for a in attributes if a["key"] == key]
    return value


class TraceTest(NodeTest):
    """The shell of the node a calls the engine front on b, which calls engines on c."""

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.nodes = {name: await self.start(name) for name in "abc"}
        await self.meet(*self.nodes.values())
        self.sums = await self.spawn("sums", "calculator", "c")

    async def spawn(self, name, kind, at, *options):
        return json.loads(await self.shell("--json", "engine", "spawn", name, "--type", kind, *options, at=at))["identity"]

    async def send(self, to, protocol, *body):
        sent = await self.shell("--json", "send", to, "--protocol", protocol, "--body", json.dumps(body), "--expect-reply")
        return json.loads(sent)["trace"]

    async def trace(self, trace, *options):
        words = [PROGRAM, "trace", trace, "--cluster", self.folder, *options]
        return await asyncio.to_thread(subprocess.check_output, words, encoding="utf-8")

    async def tree(self, trace):
        """Returns each span as the path of services that leads to it. Checks the rules of OTLP's JSON on the way."""
        self.spans = {}
        for resource in json.loads(await self.trace(trace, "--otlp"))["resourceSpans"]:
            [scope] = resource["scopeSpans"]
            for span in scope["spans"]:
                self.assertEqual(span["traceId"], trace)
                self.assertRegex(span["spanId"], "^(?!0{16})[0-9a-f]{16}$")
                self.assertNotIn(span["spanId"], self.spans)
                times = [span["startTimeUnixNano"], *(event["timeUnixNano"] for event in span["events"]), span["endTimeUnixNano"]]
                self.assertTrue(all(re.fullmatch(r"\d{19}", time) for time in times) and times == sorted(times), times)
                self.spans[span["spanId"]] = span | {"service": text_in(resource["resource"]["attributes"], "service.name")}

        def path(span):
            own = span["service"] + {2: " serves", 3: " calls", 4: " sends", 5: " takes"}[span["kind"]] + " in vain" * ("status" in span)
            return f"{path(self.spans[span['parentSpanId']])}, {own}" if "parentSpanId" in span else own

        return sorted(map(path, self.spans.values()))

    async def test_a_trace_follows_an_engine_in_cpp_and_shows_names(self):
        trace = await self.send(await self.spawn("front", "caller", "b"), "caller/1.0", "call", self.sums, 3, 4)
        self.assertEqual(await self.tree(trace), ["a calls", "a calls, front serves", "a calls, front serves, front calls",
                                                  "a calls, front serves, front calls, sums serves"])
        self.assertEqual({span["name"] for span in self.spans.values()}, {"caller/1.0 call", "calculator/1.0 add"})
        table = await self.trace(trace)
        self.assertRegex(table, r"\n[^\n]* b +send +request +front +sums +c\n")
        self.assertNotIn("hk1", table)

    async def test_no_argument_becomes_the_name_of_a_span(self):
        class Gate:
            def __call__(self, caller, token):
                return True

        gate = await self.nodes["b"].engine("gate/1.0", name="gate")(Gate)
        exported = await self.trace(await self.send(gate.identity, "gate/1.0", "tok_9f8e7d6c5b4a"), "--otlp")
        self.assertIn('"name":"gate/1.0"', exported)
        self.assertNotIn("tok_", exported)

    async def test_the_text_of_an_error_is_not_exported(self):
        class Till:
            def pay(self, caller, amount):
                return int(amount)

        till = await self.nodes["b"].engine("till/1.0", name="till")(Till)
        with self.assertLogs("hanse"):
            said = await self.shell("send", till.identity, "--protocol", "till/1.0", "--body", '["pay", "sesame"]', "--expect-reply", fails=True)
        exported = await self.trace(re.search("hanse trace (\\w{32})", said)[1], "--otlp")
        self.assertIn("engine_error", exported)
        self.assertNotIn("sesame", exported)

    async def test_a_script_can_end_its_trace_at_the_first_receiver(self):
        front = await self.spawn("front", "caller", "b")
        sent = await self.nodes["a"]._link.ask("send", destination=front, protocol="caller/1.0", body=["call", self.sums, 3, 4],
                                               expect_reply=True, follow_trace=False)
        self.assertEqual(await self.tree(sent["trace"]), ["a calls", "a calls, front serves"])

    async def test_the_calls_of_a_traced_handler_in_python_are_in_its_trace_and_those_of_others_are_not(self):
        node, sums, has_begun, may_go_on = self.nodes["b"], self.sums, [], asyncio.Event()

        class Front:
            async def add_twice(self, caller):
                has_begun.append(caller)
                await may_go_on.wait()
                first = await front.remote(sums, "calculator/1.0").add(1, 2)
                return await asyncio.create_task(front.remote(sums, "calculator/1.0").add(first, 4))

        front = await node.engine("front/1.0", name="front")(Front)
        traced = asyncio.create_task(self.send(front.identity, "front/1.0", "add_twice"))
        await wait_for(lambda: len(has_begun) == 1)
        other = asyncio.create_task(self.nodes["a"].remote(front.identity, "front/1.0").add_twice())
        await wait_for(lambda: len(has_begun) == 2)
        may_go_on.set()
        self.assertEqual(await other, 7)
        self.assertEqual(await self.tree(await traced), ["a calls", "a calls, front serves", *2 * ["a calls, front serves, front calls"],
                                                         *2 * ["a calls, front serves, front calls, sums serves"]])

    async def test_a_trace_follows_a_durable_engine_in_python(self):
        taken = []

        class Log:
            def note(self, caller):
                taken.append(caller)

        log = await self.nodes["c"].engine("log/1.0", name="log")(Log)

        class Front:
            def __init__(self, context):
                self.context = context

            def report(self, caller):
                self.context.send(log.identity, "log/1.0", "note")

        front = await self.nodes["b"].durable_engine("front/1.0", name="front")(Front)
        trace = await self.send(front.identity, "front/1.0", "report")
        await self.nodes["a"].remote(front.identity, "front/1.0").report()
        await wait_for(lambda: len(taken) == 2)
        self.assertEqual(await self.tree(trace), ["a calls", "a calls, front serves", "a calls, front serves, front sends",
                                                  "a calls, front serves, front sends, log takes"])

    async def test_the_spans_of_a_durable_call_last_until_an_object_answers_it(self):
        @dataclasses.dataclass
        class Waiting:
            caller: hanse.Promise | None = None

        class Slow:
            def __init__(self, context):
                pass

            def take(self, caller, it: hanse.Object[Waiting]):
                it.state.caller = it.answer_later()

            def release(self, caller, it: hanse.Object[Waiting]):
                if it.state.caller:
                    it.state.caller.send(True)
                return it.state.caller is not None

        slow = await self.nodes["c"].durable_engine("slow/1.0", name="slow")(Slow)

        class Front(Slow):
            def place(self, caller, it: hanse.Object[Waiting]):
                it.state.caller = it.answer_later()
                it.ask(slow.identity, "slow/1.0", "take", it.key).then(self._settle)

            def _settle(self, it: hanse.Object[Waiting], taken: bool | hanse.Failure):
                it.state.caller.send(bool(taken))

        front = await self.nodes["b"].durable_engine("front/1.0", name="front")(Front)
        placed = asyncio.create_task(self.send(front.identity, "front/1.0", "place", "order-1"))
        await asyncio.sleep(2)
        while not await self.nodes["c"].remote(slow.identity, "slow/1.0").release("order-1"):
            await asyncio.sleep(0.1)
        self.assertEqual(await self.tree(await placed), ["a calls", "a calls, front serves", "a calls, front serves, front calls",
                                                         "a calls, front serves, front calls, slow serves"])
        for span in self.spans.values():
            self.assertGreater(int(span["endTimeUnixNano"]) - int(span["startTimeUnixNano"]), 0.5e9, span)

    async def test_a_failed_call_has_the_status_error(self):
        node, sums = self.nodes["b"], self.sums

        class Front:
            async def attempt(self, caller):
                try:
                    await front.remote(sums, "calculator/1.0").divide(1, 2)
                except hanse.Error as e:
                    return e.code

        front = await node.engine("front/1.0", name="front")(Front)
        tree = await self.tree(await self.send(front.identity, "front/1.0", "attempt"))
        self.assertEqual(tree[-1], "a calls, front serves, front calls in vain, sums serves in vain")
        for span in self.spans.values():
            if "status" in span:
                self.assertEqual(span["status"]["code"], 2)
                self.assertIn("schema_mismatch", span["status"]["message"])

    async def test_a_call_to_a_domain_has_a_span_for_its_member(self):
        await self.nodes["a"].join((await self.nodes["c"].create_domain("lab")).ticket)
        await self.spawn("member", "calculator", "c", "--serves", "lab")
        self.assertEqual(await self.tree(await self.send("lab", "calculator/1.0", "add", 3, 4)),
                         ["a calls", "a calls, a calls", "a calls, a calls, lab serves"])

    async def test_a_wrong_traceparent_fails_only_its_call(self):
        sums = self.nodes["b"].remote(self.sums, "calculator/1.0")
        for wrong in "", "00-" + 32 * "0" + "-" + 16 * "1" + "-01", "00-" + 32 * "1" + "-" + 16 * "x" + "-01":
            with unittest.mock.patch.object(hanse.traces, "join", lambda call: call.update(traceparent=wrong)):
                self.assertEqual((await self.error_of(sums.add(1, 2))).code, "bad_value")
        self.assertEqual(await sums.add(1, 2), 3)

    async def test_every_valid_traceparent_is_accepted_and_only_a_sampled_one_is_followed(self):
        sums = self.nodes["b"].remote(self.sums, "calculator/1.0")
        for digit, form in enumerate(["00-{}-03", "01-{}-01-more", "00-{}-00"], 1):
            parent = form.format(32 * str(digit) + "-" + 16 * "1")
            with unittest.mock.patch.object(hanse.traces, "join", lambda call: call.update(traceparent=parent)):
                self.assertEqual(await sums.add(1, 2), 3)
            self.assertEqual("deliver" in await self.trace(32 * str(digit)), not form.endswith("00"))

    async def test_a_call_that_times_out_lasts_until_then_is_an_error_and_prints_its_trace(self):
        class Shop:
            async def hang(self, caller, secret):
                await asyncio.sleep(60)

            async def dawdle(self, caller):
                await asyncio.sleep(2.3)

        shop = await self.nodes["b"].engine("shop/1.0", name="shop")(Shop)
        said = await self.shell("send", shop.identity, "--protocol", "shop/1.0", "--body", '["hang", "sesame"]', "--expect-reply",
                                "--timeout", "2s", fails=True)
        late = await self.shell("send", shop.identity, "--protocol", "shop/1.0", "--body", '["dawdle"]', "--expect-reply",
                                "--timeout", "2s", fails=True)
        await asyncio.sleep(1)  # for the late answer
        for failure in late, said:
            self.assertEqual((await self.tree(re.search("hanse trace (\\w{32})", failure)[1]))[0], "a calls in vain")
        [span] = [span for span in self.spans.values() if span["kind"] == 3]
        self.assertGreater(int(span["endTimeUnixNano"]) - int(span["startTimeUnixNano"]), 1.8e9)
        self.assertEqual([span["name"], *(text_in(span["attributes"], key) for key in ("hanse.node.name", "error.type"))],
                         ["shop/1.0 hang", "a", "timed_out"])
        self.assertNotIn("sesame", json.dumps(self.spans))

    async def test_the_export_of_an_unknown_trace_fails(self):
        self.assertIn("remember no step", await self.shell("trace", 32 * "a", "--otlp", fails=True))


class Collector(http.server.ThreadingHTTPServer):
    """Takes spans by OTLP over HTTP, or answers with `status`."""

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), CollectorRequest)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.status, self.spans = 200, []
        self.answer, self.delay, self.retry_after, self.requests = b"", 0, "", []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class CollectorRequest(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body, status = json.loads(self.rfile.read(int(self.headers["Content-Length"]))), self.server.status
        if status == 200 and self.path == "/v1/traces":
            self.server.spans += [span for resource in body["resourceSpans"] for span in resource["scopeSpans"][0]["spans"]]
        self.server.requests.append((time.monotonic(), self.headers))
        time.sleep(self.server.delay)
        self.send_response(status)
        self.send_header("Content-Length", str(len(self.server.answer)))
        self.send_header("Retry-After", self.server.retry_after)
        self.end_headers()
        if self.server.answer:
            self.wfile.write(self.server.answer)

    def log_message(self, *_):
        pass


class CollectorTest(NodeTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.collector = self.enterContext(Collector())
        self.addCleanup(self.collector.shutdown)
        self.enterContext(unittest.mock.patch.dict("os.environ", OTEL_EXPORTER_OTLP_HEADERS="api-key=a%20b, tenant=shop"))
        traces = {"collector": f"http://127.0.0.1:{self.collector.server_port}"}
        self.a, self.b = await self.start("a", traces=traces), await self.start("b", traces=traces)
        await self.meet(self.a, self.b)

        class Shop:
            async def wait(self, caller, seconds):
                await asyncio.sleep(seconds)

        self.shop = await self.b.engine("shop/1.0", name="shop")(Shop)

    async def call(self, seconds):
        await self.shell("send", self.shop.identity, "--protocol", "shop/1.0", "--body", f'["wait", {seconds}]', "--expect-reply")

    def log(self):
        return (self.folder / "a/log").read_text()

    async def test_partners_share_a_trace_by_sharing_a_collector(self):
        await self.call(2)
        await wait_for(lambda: len(self.collector.spans) == 2)
        server, client = sorted(self.collector.spans, key=lambda span: span["kind"])
        self.assertEqual((server["traceId"], server["parentSpanId"]), (client["traceId"], client["spanId"]))
        self.assertEqual([text_in(span["attributes"], "hanse.node.name") for span in (client, server)], ["a", "b"])
        for span in server, client:
            self.assertGreater(int(span["endTimeUnixNano"]) - int(span["startTimeUnixNano"]), 2e9)

    async def test_a_call_that_has_timed_out_reaches_the_collector_as_an_error(self):
        await self.shell("send", self.shop.identity, "--protocol", "shop/1.0", "--body", '["wait", 60]', "--expect-reply",
                         "--timeout", "1s", fails=True)
        await wait_for(lambda: self.collector.spans)
        self.assertEqual(text_in(self.collector.spans[0]["attributes"], "error.type"), "timed_out")

    async def test_spans_wait_while_the_collector_is_away(self):
        self.collector.status = 503
        await self.call(0)
        await wait_for(lambda: "collector_away" in self.log())
        self.collector.status = 200
        await wait_for(lambda: len(self.collector.spans) == 2)

    async def test_a_slow_collector_gets_each_span_once_and_the_headers_of_the_environment(self):
        self.collector.delay = 3
        await self.call(0)
        await wait_for(lambda: len(self.collector.spans) == 2)
        await self.call(0)
        await wait_for(lambda: len(self.collector.spans) == 4)
        self.assertEqual(len({span["spanId"] for span in self.collector.spans}), 4)
        self.assertEqual([self.collector.requests[0][1][name] for name in ("api-key", "tenant")], ["a b", "shop"])

    async def test_each_node_waits_as_long_as_the_collector_asks(self):
        self.collector.status, self.collector.retry_after = 429, "3"
        await self.call(0)
        await wait_for(lambda: len(self.collector.requests) > 2)
        self.assertGreaterEqual(self.collector.requests[2][0] - self.collector.requests[0][0], 3)

    async def test_each_node_waits_until_the_date_that_the_collector_names(self):
        began = time.monotonic()
        self.collector.status, self.collector.retry_after = 503, email.utils.formatdate(time.time() + 7, usegmt=True)
        await self.call(0)
        await wait_for(lambda: len(self.collector.requests) > 2)
        self.assertGreaterEqual(self.collector.requests[2][0] - began, 6)

    async def test_spans_that_the_collector_rejects_in_part_are_logged(self):
        self.collector.answer = b'{"partialSuccess": {"rejectedSpans": "1", "errorMessage": "too old"}}'
        await self.call(0)
        await wait_for(lambda: "too old" in self.log())

    async def test_spans_that_the_collector_refuses_are_logged(self):
        self.collector.status = 404
        await self.call(0)
        await wait_for(lambda: "spans_dropped" in self.log())


@unittest.skipUnless(shutil.which("openssl"), "openssl is not installed")
class CollectorWithTlsTest(NodeTest):
    def certify(self, name, *options):
        """Returns a file with a new key and its certificate."""
        file = self.folder / f"{name}.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={name}", "-keyout", file, "-out", file,
                        *options], check=True, capture_output=True)
        return file

    async def export(self, host, certified_name, issuer="trusted"):
        """Lets a node send a span to a collector that has a certificate for this name."""
        authorities = {name: self.certify(name) for name in ("trusted", "unknown")}
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.certify("collector", "-CA", authorities[issuer], "-addext", f"subjectAltName={certified_name}"))
        self.names = []
        tls.sni_callback = lambda _, name, __: self.names.append(name)
        self.collector = self.enterContext(Collector(tls))
        self.addCleanup(self.collector.shutdown)
        self.enterContext(unittest.mock.patch.dict("os.environ", SSL_CERT_FILE=str(authorities["trusted"])))
        await self.start(traces={"collector": f"https://{host}:{self.collector.server_port}"}, engines=[{"name": "sums", "type": "calculator"}])
        await self.shell("send", "sums", "--protocol", "calculator/1.0", "--body", '["add", 1, 2]', "--expect-reply")

    async def assert_refused(self, reason):
        log = self.folder / "a/log"
        await wait_for(lambda: "collector_away" in log.read_text())
        self.assertRegex(log.read_text(), reason)
        self.assertEqual(self.collector.requests, [])

    async def test_spans_reach_a_collector_by_its_name(self):
        await self.export("localhost", "DNS:localhost")
        await wait_for(lambda: self.collector.spans)
        self.assertEqual(set(self.names), {"localhost"})

    async def test_spans_reach_a_collector_by_its_address(self):
        await self.export("127.0.0.1", "IP:127.0.0.1")
        await wait_for(lambda: self.collector.spans)
        self.assertEqual(set(self.names), {None})

    async def test_a_certificate_for_another_name_is_refused(self):
        await self.export("localhost", "DNS:other.test")
        await self.assert_refused("(?i)hostname mismatch")

    async def test_a_certificate_of_an_unknown_authority_is_refused(self):
        await self.export("localhost", "DNS:localhost", "unknown")
        await self.assert_refused("issuer certificate.*SSL_CERT_FILE")


if __name__ == "__main__":
    unittest.main()
