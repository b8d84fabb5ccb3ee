"""What options and call graphs look like on the wire."""

import contextvars

import mpreg
from tests.fakenode import AsyncCase


class RequestTest(AsyncCase):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.server = self.node()
        self.client = self.cluster(self.server)

    async def sent(self, request):
        await request.run()
        return self.server.received()[-1]

    async def test_plain_request(self):
        request = self.client.options(at="gpu", hedge=True, codec="cbor").request()
        request.add_at(["a"], "f", 1, key="k")
        command = {"name": "f", "fun": "f", "locs": ["gpu", "a"], "args": [1], "kwargs": {"key": "k"}}
        want = {"role": "rpc", "u": "1", "refs": "strict", "hedge": True, "cmds": [command]}
        self.assertEqual(await self.sent(request), want)

    async def test_request_options(self):
        trace = contextvars.ContextVar("trace")
        trace.set("00-1-2-01")
        view = self.client.options(node="a", wait=True, hedge=0.02, headers={"h": "v"}, cluster_id="c", timeout=1e999)
        await view.options(traceparent=trace.get, key=7, prefer="zone=a").call("f")
        message = self.server.received()[0]
        command = message.pop("cmds")[0]
        self.assertEqual((command["key"], command["prefer"]), ("7", ["zone=a"]))
        want = {"role": "rpc", "u": "1", "refs": "strict", "node": "a", "wait_for_route": True, "hedge": True}
        want |= {"hedge_ms": 20, "headers": {"h": "v"}, "traceparent": "00-1-2-01", "cluster_id": "c"}
        self.assertEqual(message, want)

    async def test_options_of_the_wrong_type(self):
        for takes, name, values in [
            (self.client.options, "idempotent", ["false", "0"]),
            (self.client.options, "wait", ["no"]),
            (self.client.options, "node", [7, b"a"]),
            (self.client.options, "cluster_id", [7]),
            (self.client.options, "headers", ["a=b", {"a": 1}, 7]),
            (mpreg.Cluster, "max_message_bytes", ["1000", 1000.5, float("nan"), None, 0]),
            (mpreg.Cluster, "connect_timeout", ["10", None]),
            (mpreg.Cluster, "ssl", ["ca.pem"]),
            (mpreg.Worker, "cluster_id", [7]),
            (mpreg.function, "max_concurrent", ["2", 1.5, -1]),
            (mpreg.function, "idempotent", ["False"]),
            (mpreg.function, "name", [7]),
            (lambda **options: self.client.request().add("f").at_each("a", **options), "require_shards", ["2"]),
        ]:
            for value in values:
                with self.subTest(name, value=value), self.assertRaisesRegex((TypeError, ValueError), name[:-1]):
                    takes(**{name: value})
        await self.client.options(wait=1, idempotent=None, node=None, headers=iter([("h", "v")])).call("f")
        message = self.server.received()[0]
        self.assertEqual((message["wait_for_route"], message["headers"]), (True, {"h": "v"}))

    async def test_command_options(self):
        request = self.client.request()
        files = request.add("list").at("disk").at_each("shard=*", require_shards=2).optional([], timeout=0.5)
        request.add("count", files[0].each(), of=files).key(files[0].each())
        request.add("other").key(files.each()).key("fixed")
        message = await self.sent(request)
        first, second, third = message["cmds"]
        self.assertEqual(message["refs"], "strict")
        self.assertEqual((first["locs"], first["at_each"], first["require_shards"]), (["disk"], ["shard=*"], 2))
        self.assertEqual(first["optional"], {"fallback": [], "after_ms": 500})
        self.assertEqual(second["refs"], {"/args/0": ["list", 0], "/kwargs/of": ["list"], "/key": ["list", 0]})
        self.assertEqual(second["for_each"], ["/args/0", "/key"])
        self.assertEqual((third["key"], third["refs"], third.get("for_each")), ("fixed", {}, None))

    async def test_loc_from_a_result(self):
        request = self.client.request()
        lines = request.add("lines")
        reserve = request.add("reserve").at_result("a/b", lines.each()["place"]).at_result("", lines[0])
        self.assertRaises(TypeError, reserve.at_result, "region", "eu")
        self.assertRaises(ValueError, reserve.at_result, "", lines[1])
        _, second = (await self.sent(request))["cmds"]
        self.assertEqual(second["refs"], {"/at/a~1b": ["lines"], "/at": ["lines", 0]})
        self.assertEqual((second["for_each"], second["item_paths"]), (["/at/a~1b"], {"/at/a~1b": ["place"]}))

    async def test_key_of_a_fan_out_is_that_part_of_each_result(self):
        request = self.client.request()
        shards = request.add("shards").at_each("a", "b")
        mapped = request.add("mapped", shards["result"].each()["id"])
        request.add("merge", shards["result"][0], shards["1"]["n"], shards[1], of=mapped["result"]["n"])
        request.add("other").key(shards["result"]).key("fixed")
        _, mapping, merge, other = (await self.sent(request))["cmds"]
        self.assertEqual((mapping["refs"], mapping["for_each"]), ({"/args/0": ["shards"]}, ["/args/0"]))
        self.assertEqual(mapping["item_paths"], {"/args/0": ["result", "id"]})
        self.assertEqual(list(merge["refs"].values()), [["shards"], ["shards", "1", "n"], ["shards", 1], ["mapped"]])
        self.assertEqual(merge["item_paths"], {"/args/0": ["result", 0], "/kwargs/of": ["result", "n"]})
        self.assertEqual((merge.get("for_each"), other.get("item_paths")), (None, None))
        self.assertEqual(mpreg.Results(shards=[{"result": 1}, {"result": 2}])[shards["result"]], [1, 2])
        self.assertEqual(repr(shards["result"]), "Command('shards')['result']")

    async def test_names_never_collide(self):
        request = self.client.request()
        functions = ["f", "f 2", "f", "f 3", "f", "g" * 256, "g" * 256]
        commands = [request.add(function, i) for i, function in enumerate(functions)]
        results = await request.run()
        self.assertEqual([results[command] for command in commands], list(range(len(functions))))
        self.assertEqual(max(map(len, results)), 256)
        self.assertTrue(commands[0] in results and results.get(commands[1]) == 1)

    async def test_partial_answer(self):
        error = {"code": mpreg.DEADLINE_EXCEEDED, "message": "late"}
        left_out = [{"name": "ads", "error": error}, {"name": "hits", "loc": "shard=1", "error": error}]
        self.server.handler = lambda peer, m: peer.respond(m, {}, left_out=left_out, shards={"hits": ["shard=0"]})
        request = self.client.request()
        hits, ads = request.add("hits"), request.add("ads")
        results = await request.run()
        self.assertEqual((results.shards(hits), results.missing(hits)), (["shard=0"], ["shard=1"]))
        self.assertEqual((results.shards(ads), results.missing(ads)), ([], []))
        self.assertEqual([(part.name, part.error.code) for part in results.left_out], [("ads", 1007), ("hits", 1007)])

    async def test_mistakes_raise(self):
        request = self.client.request()
        command, foreign = request.add("f"), self.client.request().add("f")
        for kind, text, mistake in [
            (TypeError, "did you mean 'timeout'", lambda: self.client.options(timout=1)),
            (TypeError, "unknown option 'retries'", lambda: self.client.options(retries=1)),
            (TypeError, "seconds", lambda: self.client.options(timeout="1s")),
            (TypeError, "loc", lambda: self.client.options(at=[1])),
            (TypeError, "key", lambda: self.client.options(key=1.5)),
            (ValueError, "key", lambda: self.client.options(key="")),
            (ValueError, "hedge", lambda: self.client.options(hedge=-1)),
            (ValueError, "codec", lambda: self.client.options(codec="xml")),
            (TypeError, "by its name", lambda: request.add(print)),
            (ValueError, "another request", lambda: request.add("g", [foreign["x"]])),
            (ValueError, "another request", lambda: request.returns(foreign)),
            (TypeError, "set options on the command", command["x"].optional),
            (TypeError, "only one list", command.each()["x"].each),
            (TypeError, "after takes commands", lambda: command.after("name")),
            (TypeError, "each", lambda: list(command)),
            (ValueError, "at least one", command.at_each),
        ]:
            with self.subTest(text):
                self.assertRaisesRegex(kind, text, mistake)
        self.assertEqual(len((await self.sent(request))["cmds"]), 1)
