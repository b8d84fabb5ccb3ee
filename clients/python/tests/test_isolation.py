"""What one function does leaves the rest of a worker's process working."""

import os
import pathlib
import subprocess
import sys
import unittest

import mpreg
from tests.fakenode import PATIENCE, WithNodes

WORKER = """
import asyncio, concurrent.futures, os, subprocess, sys, threading
import mpreg

@mpreg.function
def ping():
    return "pong"

@mpreg.function
def fail(error):
    raise eval(error)

@mpreg.function
def endless():
    while True:
        yield 1

@mpreg.function
def busy(items):
    yield from range(items)
    raise mpreg.Busy()

@mpreg.function
async def spawn(wait):
    async def leave():
        sys.exit(3)
    asyncio.create_task(leave()).cancel()
    task = asyncio.create_task(leave())
    await (task if wait else asyncio.wait([task]))
    return "done"

@mpreg.function
def fork(how):
    if pid := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    return eval(how)

@mpreg.function
async def fork_async(how):
    return fork(how)

@mpreg.function
def read_input():
    return subprocess.check_output([sys.executable, "-c", "print(ascii(open(0).read()), end='')"], text=True)

@mpreg.function
def thread():
    return threading.get_ident()

@mpreg.function
def other_thread():
    return threading.get_ident()
"""


def confirm(peer, message):
    if message["role"] == "server":
        peer.send({"role": "server-response", "u": message["u"], "error": None, "message_bytes": 1 << 20})


class IsolationTest(WithNodes):
    def start(self, serve="mpreg.serve()"):
        self.fake = self.node(confirm)
        path = str(pathlib.Path(mpreg.__file__).parents[1])
        env = os.environ | {"MPREG_URL": self.fake.url, "MPREG_SUPERVISED": "1", "PYTHONPATH": path}
        command = [sys.executable, "-B", "-c", WORKER + serve]
        self.process = subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(self.process.__exit__, None, None, None)
        self.addCleanup(self.process.kill)
        self.peer, _ = self.fake.wait_for("server")

    def send(self, u, function, *args, **fields):
        self.peer.send(dict(role="internal-rpc", u=u, command=function, args=args, kwargs={}, locs=[], **fields))

    def call(self, function, *args, **fields):
        self.send("call", function, *args, **fields)
        while (response := self.fake.wait_for("internal-answer")[1])["u"] != "call" or "item" in response:
            pass
        return response

    def stop(self):
        """Closes standard input, as a supervising node does, and returns the log."""
        _, log = self.process.communicate(timeout=PATIENCE)
        self.assertEqual(self.process.returncode, 0, log)
        return log

    def test_idle_streams_do_not_stall_other_functions(self):
        self.start()
        streams = [str(n) for n in range(mpreg.THREADS + 1)]
        for u in streams:
            self.send(u, "endless", stream=True, window=1, window_bytes=1 << 20)
        self.assertEqual(self.call("ping")["answer"], "pong")
        for u in streams:
            self.peer.send({"role": "cancel", "u": u})
        self.assertIn("function 'endless' uses all of its 64 threads", self.stop())

    def test_program_may_limit_all_functions_together(self):
        executor = "w = mpreg.Worker(); w.threads = concurrent.futures.ThreadPoolExecutor(1); asyncio.run(w.serve())"
        for serve in "mpreg.THREADS = 1; mpreg.serve()", executor:
            with self.subTest(serve):
                self.start(serve)
                self.assertEqual(self.call("thread")["answer"], self.call("other_thread")["answer"])

    def test_busy_after_an_item_was_executed(self):
        self.start()
        for fields in {}, {"stream": True, "window": 9, "window_bytes": 1 << 20}:
            self.assertEqual([self.call("busy", items, **fields).get("executed") for items in (0, 1)], ["no", None])

    def test_exception_shows_its_type(self):
        self.start()
        for error, message in {
            "KeyError('cents')": "KeyError: 'cents'",
            "TimeoutError()": "TimeoutError",
            "type('Mute', (Exception,), {'__str__': None})()": "Mute",
            "mpreg.Error(2001, 'sold out')": "sold out",
        }.items():
            self.assertEqual(self.call("fail", error)["error"]["message"], message)

    def test_traceback_is_indented_for_the_node(self):
        self.start()
        self.call("fail", r"ValueError('two\nlines')")
        self.assertRegex(
            self.stop(), r"(?m)^mpreg: function 'fail' failed\n  Traceback.*\n(  .*\n)+  ValueError: two\n  lines$"
        )

    def test_exit_in_a_task(self):
        for serve in "mpreg.serve()", "asyncio.run(mpreg.Worker().serve())":
            with self.subTest(serve):
                self.start(serve)
                error = self.call("spawn", True)["error"]
                self.assertEqual(error["message"], "RuntimeError: a task called sys.exit(3)")
                self.assertEqual(self.call("spawn", False)["answer"], "done")
                self.assertNotIn("never awaited", self.stop())

    @unittest.skipUnless(hasattr(os, "fork"), "needs fork")
    def test_forked_child_ends_with_the_function(self):
        self.start()
        for function in "fork", "fork_async":
            for how, status in ("sys.exit(3)", 3), ("sys.exit()", 0), ("1 / 0", 1), ("1", 0):
                self.assertEqual(self.call(function, how)["answer"], status)
        self.assertEqual(self.call("ping")["answer"], "pong")

    def test_subprocess_has_empty_input(self):
        self.start()
        self.assertEqual(self.call("read_input")["answer"], "''")
        self.stop()
