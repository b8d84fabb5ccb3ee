"""The blocking client, and sharing a client between event loops, threads and processes."""

import asyncio
import concurrent.futures
import gc
import os
import pathlib
import pickle
import signal
import subprocess
import sys
import textwrap
import threading
import unittest
from unittest import mock

import mpreg
from mpreg import _window
from tests.fakenode import PATIENCE, WithNodes, draining, echo, failing, ignore


class BlockingTest(WithNodes):
    def cluster(self, *nodes):
        cluster = mpreg.BlockingCluster(*(node.url for node in nodes))
        self.addCleanup(cluster.close)
        return cluster

    def test_threads_share_one_connection(self):
        a, b = self.node(draining), self.node()
        cluster = self.cluster(a, b)
        with concurrent.futures.ThreadPoolExecutor(8) as threads:
            self.assertEqual(list(threads.map(lambda i: cluster.call("f", i), range(200))), list(range(200)))
        self.assertEqual(len(b.peers), 1)

    def test_inside_a_running_loop(self):
        cluster = self.cluster(self.node())

        async def cell():
            request = cluster.request()
            command = request.add("f", 1)
            return request.run()[command]

        self.assertEqual(asyncio.run(cell()), 1)

    def test_error(self):
        with self.assertRaises(mpreg.Error) as caught:
            self.cluster(self.node(failing(2001, executed="yes", tray=2))).call("f")
        for error in caught.exception, pickle.loads(pickle.dumps(caught.exception)):
            self.assertEqual((error.code, error.executed, error.details["tray"]), (2001, "yes", 2))
        self.assertEqual(str(pickle.loads(pickle.dumps(mpreg.Busy("full")))), str(mpreg.Busy("full")))

    def test_stream_is_acknowledged_and_canceled(self):
        node = self.node(lambda peer, m: [peer.item(m, "item") for _ in range(m.get("window") or m.get("n", 0))])
        stream = self.cluster(node).stream("f")
        with mock.patch.object(_window.Window, "_assess"):  # which would let the window grow
            self.assertEqual([next(stream) for _ in range(200)], ["item"] * 200)
        stream.close()
        node.wait_for("cancel")
        self.assertLessEqual(sum(m["n"] for m in node.received("ack")), 200)

    def test_events_are_handled_in_the_calling_thread(self):
        def respond(peer, message):
            peer.send({"role": "rpc-event", "u": message["u"], "what": "started"})
            echo(peer, message)

        cluster, seen = self.cluster(self.node(respond)), []
        view = cluster.options(on_event=lambda e: seen.append((threading.get_ident(), cluster.call("f", e["what"]))))
        view.call("f")
        self.assertEqual(seen, [(threading.get_ident(), "started")])

    def test_close_ends_the_calls_of_other_threads(self):
        node = self.node(ignore)
        cluster = self.cluster(node)
        with concurrent.futures.ThreadPoolExecutor(1) as threads:
            call = threads.submit(cluster.call, "f")
            node.wait_for()
            cluster.close()
            self.assertEqual(call.exception(PATIENCE).executed, "maybe")
        self.assertRaisesRegex(mpreg.Error, "closed", cluster.call, "f")

    def test_forgotten_client_closes_its_connection(self):
        node = self.node()
        self.assertEqual(mpreg.BlockingCluster(node.url).options(timeout=PATIENCE).call("f", 1), 1)
        for _ in range(10 * PATIENCE):
            gc.collect()
            if node.peers[0].ended.wait(0.1):
                break
        self.assertEqual(node.peers[0].close_code, 1000)

    def test_async_client_in_several_loops(self):
        node = self.node()
        cluster = mpreg.Cluster(node.url)
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            self.assertEqual(list(threads.map(lambda i: asyncio.run(cluster.call("f", i)), range(12))), list(range(12)))
        self.assertTrue(all(peer.ended.wait(PATIENCE) for peer in node.peers))


class ProcessTest(WithNodes):
    def start(self, node, source):
        source = f"import asyncio, os, sys, threading, mpreg\nurl = {node.url!r}\n{textwrap.dedent(source)}"
        flags = ["-B", "-W", "error", "-W", "ignore:This process:DeprecationWarning"]  # forks with threads
        process = subprocess.Popen(
            [sys.executable, *flags, "-c", source],
            env=os.environ | {"PYTHONPATH": str(pathlib.Path(mpreg.__file__).parents[1])},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def output(self, process):
        return process.communicate(timeout=PATIENCE)[0]

    def test_unclosed_client_works_to_the_end_and_exits_quietly(self):
        source = """
            import atexit
            url = url.replace("127.0.0.1", "localhost")
            cluster = mpreg.BlockingCluster(url)
            print(cluster.call("f", "main"))
            def late():
                threading.main_thread().join()
                print(cluster.call("f", "late"))
            threading.Thread(target=late).start()
            atexit.register(lambda: print(cluster.call("f", "atexit")))
        """
        self.assertEqual(self.output(self.start(self.node(), source)), "main\nlate\natexit\n")

    @unittest.skipUnless(hasattr(os, "fork"), "needs fork")
    def test_child_gets_its_own_connection(self):
        source = """
            cluster = mpreg.BlockingCluster(url)
            cluster.call("f")
            if os.fork() == 0:
                print(cluster.call("f", "child"))
                cluster.close()
                sys.exit()
            os.wait()
            print(cluster.call("f", "parent"))
        """
        node = self.node()
        self.assertEqual(self.output(self.start(node, source)), "child\nparent\n")
        self.assertEqual(len(node.peers), 2)

    @unittest.skipUnless(hasattr(os, "fork"), "needs fork")
    def test_child_cannot_use_the_parents_loop(self):
        source = """
            cluster, loop = mpreg.Cluster(url), asyncio.new_event_loop()
            loop.run_until_complete(cluster.call("f"))
            if os.fork() == 0:
                try:
                    loop.run_until_complete(cluster.call("f"))
                except RuntimeError as error:
                    print("asyncio.run" in str(error), asyncio.run(cluster.call("f", "child")), flush=True)
                os._exit(0)
            os.wait()
            print(loop.run_until_complete(cluster.call("f", "parent")))
            loop.run_until_complete(cluster.close())
            loop.close()
        """
        self.assertEqual(self.output(self.start(self.node(), source)), "True child\nparent\n")

    @unittest.skipUnless(hasattr(os, "fork"), "needs fork")
    def test_child_does_not_keep_the_parents_socket_open(self):
        source = """
            cluster = mpreg.BlockingCluster(url)
            cluster.call("f")
            if os.fork() == 0:
                sys.stdin.read()
            os._exit(0)
        """
        node = self.node()
        self.start(node, source)
        self.assertTrue(node.wait_for()[0].ended.wait(PATIENCE))

    @unittest.skipIf(sys.platform == "win32", "needs signals")
    def test_interrupt_cancels_the_call(self):
        source = """
            import signal
            signal.signal(signal.SIGINT, signal.default_int_handler)
            cluster = mpreg.BlockingCluster(url)
            try:
                cluster.options(on_event=lambda _: print("waiting", flush=True)).call("f")
            except KeyboardInterrupt:
                print(cluster.call("f", "next"))
        """
        node = self.node(ignore)
        process = self.start(node, source)
        peer, request = node.wait_for()
        node.handler = echo
        peer.send({"role": "rpc-event", "u": request["u"], "what": "started"})
        self.assertEqual(process.stdout.readline(), "waiting\n")  # the request may be sent before its thread waits
        process.send_signal(signal.SIGINT)
        self.assertEqual(self.output(process), "next\n")
        self.assertEqual([m["role"] for m in node.log], ["rpc", "cancel", "rpc"])
