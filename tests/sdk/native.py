"""Python behavior that the conformance protocol cannot express. The transport or the server is a mock."""

import asyncio
import inspect
import threading
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import httpx
from atoll import AsyncClient, Client, Item

REGIONS = ["http://127.0.0.1"]


class Native(unittest.TestCase):
    def setUp(self) -> None:
        self.sent: list[httpx.Request] = []
        self.transport = httpx.MockTransport(self.respond)
        self.atoll = Client(REGIONS, http=httpx.Client(transport=self.transport))

    def respond(self, request: httpx.Request) -> httpx.Response:
        self.sent.append(request)
        if request.url.path == "/v1/read":
            return httpx.Response(200, json={"items": [{"found": False}]})
        return httpx.Response(200, json={"session": "s", "items": [{"key": "a"}, {"key": "b"}]})

    def test_identifiers_are_idempotency_keys_but_functions_are_not(self) -> None:
        for key in (0, uuid.uuid4()):
            self.atoll.put("c", "k", bytearray(b"\xff"), idempotency_key=key)
            self.assertEqual((self.sent[-1].headers["idempotency-key"], self.sent[-1].content), (str(key), b"\xff"))
        for key in (uuid.uuid4, float("nan")):
            self.assertRaises(TypeError, self.atoll.put, "c", "k", 1, idempotency_key=key)

    def test_a_blocking_iterator_outlives_an_event_loop(self) -> None:
        keys = self.atoll.keys("c")

        async def first() -> str:
            return next(keys)

        self.assertEqual([asyncio.run(first()), *keys], ["a", "b"])

    def test_leaving_a_feed_closes_its_response(self) -> None:
        line = b'{"collection": "c", "key": "k", "deleted": false, "region": "eu", "cursor": "1"}\n'
        response = httpx.Response(200, content=iter([line[:9], line[9:], line]))
        atoll = Client(REGIONS, http=httpx.Client(transport=httpx.MockTransport(lambda _: response)))
        self.assertEqual(next(atoll.changes(follow=True)).key, "k")
        self.assertTrue(response.is_closed)

    def test_only_the_original_client_closes_the_connections(self) -> None:
        with Client(REGIONS) as atoll:
            atoll.with_session().close()
            http = atoll._regions.pool.io._reads
            self.assertFalse(http.is_closed)
        self.assertTrue(http.is_closed)

    def test_many_calls_that_wait_for_a_home_region_retry_less_often(self) -> None:
        responses = iter([httpx.Response(503, json={"reason": "HomeAway", "detail": ""})] * 100 + [httpx.Response(200, json={})] * 100)
        atoll = AsyncClient(REGIONS, timeout=600, http=httpx.AsyncClient(transport=httpx.MockTransport(lambda _: next(responses))))
        pauses, all_paused = [], asyncio.Barrier(100)

        async def sleep(seconds: float) -> None:
            pauses.append(seconds)
            await all_paused.wait()

        async def run() -> None:
            await asyncio.gather(*(atoll.with_session().delete("c", "k") for _ in range(100)))

        with mock.patch("asyncio.sleep", sleep):
            asyncio.run(run())
        self.assertLessEqual(pauses[0], 0.05)
        self.assertGreaterEqual(pauses[-1], 2.5)

    def test_a_plain_client_retries_promptly_however_many_calls_wait(self) -> None:
        responses = iter([httpx.Response(503, json={"reason": "HomeAway", "detail": ""})] * 4 + [httpx.Response(200, json={})] * 4)
        atoll = Client(REGIONS, timeout=600, http=httpx.Client(transport=httpx.MockTransport(lambda _: next(responses))))
        all_paused = threading.Barrier(4, timeout=60)
        with mock.patch("time.sleep", side_effect=lambda _: all_paused.wait()) as sleep, ThreadPoolExecutor(4) as threads:
            list(threads.map(atoll.delete, "cccc", "abcd"))
        self.assertLessEqual(max(call.args[0] for call in sleep.call_args_list), 0.05)

    def test_resolve_uses_the_get_and_put_of_a_subclass(self) -> None:
        class Tenant(Client):
            def get(self, collection, key):
                return Item.of({"key": key, "siblings": [{"value": 1, "region": "eu"}]}, "seen")

            def put(self, collection, key, value, **options):
                return super().put(collection, f"t-{key}", value, **options)

        Tenant(REGIONS, http=httpx.Client(transport=self.transport)).resolve("c", "k", len)
        self.assertEqual([(one.url.path, one.headers["atoll-context"]) for one in self.sent], [("/v1/collections/c/keys/t-k", "seen")])

    def test_a_mock_of_the_blocking_client_is_not_asynchronous(self) -> None:
        self.assertFalse(inspect.iscoroutinefunction(inspect.unwrap(Client.get)))
        for double in (mock.Mock(spec=Client), mock.create_autospec(Client, instance=True)):
            self.assertIs(double.get("c", "k"), double.get.return_value)

    def test_a_call_succeeds_when_its_probe_cannot_start(self) -> None:
        transport = httpx.MockTransport(lambda request: httpx.Response(502) if request.url.port else self.respond(request))
        atoll = Client(["http://127.0.0.1:1", *REGIONS], return_after=0, http=httpx.Client(transport=transport))
        with mock.patch("threading.Thread.start", side_effect=RuntimeError) as start:
            self.assertEqual(atoll.put("c", "k", 1).session, "s")
        start.assert_called_once()

    def test_a_loop_that_ends_during_a_call_leaves_no_task(self) -> None:
        started = asyncio.Event()

        async def hold(_: httpx.Request) -> None:
            started.set()
            await asyncio.Future()

        async def run() -> asyncio.Task:
            task = asyncio.create_task(atoll.get("c", "k"))
            await started.wait()
            return task

        atoll = AsyncClient(REGIONS, http=httpx.AsyncClient(transport=httpx.MockTransport(hold)))
        with mock.patch("asyncio.BaseEventLoop.time", return_value=0):
            self.assertEqual(asyncio.all_tasks(asyncio.run(run()).get_loop()), set())

    def test_an_async_upload_has_small_chunks_for_the_write_timeout(self) -> None:
        value = bytes(range(251)) * 1000

        async def run() -> list[bytes]:
            await AsyncClient(REGIONS, http=httpx.AsyncClient(transport=self.transport)).put("c", "k", value)
            return [chunk async for chunk in self.sent[0].stream]

        chunks = asyncio.run(run())
        self.assertEqual((b"".join(chunks), max(map(len, chunks))), (value, 1 << 15))

    def test_many_waiting_requests_reuse_their_connections_until_the_client_closes(self) -> None:
        all_waiting, handlers = asyncio.Barrier(40), []

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            handlers.append(asyncio.current_task())
            async for line in reader:
                if line == b"\r\n":
                    await all_waiting.wait()
                    writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
            writer.close()

        async def run() -> None:
            async with asyncio.timeout(60), await asyncio.start_server(serve, "127.0.0.1", 0) as server:
                async with AsyncClient([f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"]) as atoll:
                    for _ in range(2):
                        await asyncio.gather(*(atoll.delete("c", "k") for _ in range(all_waiting.parties)))
                await asyncio.gather(*handlers)
                with self.assertRaises(RuntimeError):
                    await atoll.delete("c", "k")

        # A frozen clock keeps idle connections from expiring on a slow machine.
        with mock.patch("httpcore._async.http11.time", monotonic=lambda: 0):
            asyncio.run(run())
        self.assertEqual(len(handlers), all_waiting.parties)

    def test_a_read_overtakes_a_burst_of_writes(self) -> None:
        async def send(request: httpx.Request) -> httpx.Response:
            response = self.respond(request)
            return await asyncio.Future() if request.method == "PUT" else response

        async def run() -> None:
            async with AsyncClient(REGIONS) as atoll:
                writes = [asyncio.create_task(atoll.put("c", "k", 1)) for _ in range(50)]
                await asyncio.create_task(atoll.get("c", "k"))
                for write in writes:
                    write.cancel()

        with mock.patch("httpx.AsyncHTTPTransport.handle_async_request", side_effect=send):
            asyncio.run(run())
        self.assertEqual(self.sent[0].url.path, "/v1/read")

    def test_the_async_client_awaits_callbacks(self) -> None:
        async def callback(*_: object) -> str:
            await asyncio.sleep(0)
            return "new"

        async def run() -> None:
            async with AsyncClient(REGIONS, http=httpx.AsyncClient(transport=self.transport), token=callback) as atoll:
                self.assertEqual(await atoll.update("c", "k", callback), "new")
                with self.assertRaises(TypeError):
                    await atoll.get("c", "k", cancel=threading.Event())

        asyncio.run(run())
        self.assertEqual([request.headers["authorization"] for request in self.sent], ["Bearer new"] * 2)


unittest.main()
