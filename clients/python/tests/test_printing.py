"""Printed objects show no header value, token or claim."""

import contextvars
import json
import pprint
import unittest

import mpreg
from mpreg import _call, _settings, _values

URL = "ws://user:private-password@127.0.0.1:1/?key=private-query"
HEADERS = {"api-key": "private-header"}
CALLER = {"name": "alice", "claims": {"role": "private-claim"}}


def during_call(function, **fields):
    context = contextvars.copy_context()
    context.run(_call.current.set, mpreg.Call({"command": "f", **fields}, None))
    return context.run(function)


class PrintingTest(unittest.IsolatedAsyncioTestCase):
    async def test_no_secret_is_printed(self):
        cluster = mpreg.Cluster(URL, token="private-token").options(headers=HEADERS)
        self.addAsyncCleanup(cluster.close)
        values = {
            "client": cluster,
            "client's attributes": vars(cluster),
            "blocking client": cluster.blocking(),
            "request": cluster.request(),
            "settings": _settings.Settings((URL,), "private-token", None, 1, 1, 1, 1),
            "worker": mpreg.Worker(URL, functions=[mpreg.function(name="f")(lambda: None)], token="private-token"),
            "call": during_call(mpreg.current_call, headers=HEADERS, caller=CALLER),
            "identity": during_call(mpreg.caller, caller=CALLER),
        }
        for name, value in values.items():
            with self.subTest(name):
                self.assertNotIn("private", f"{value} {value!r} {[value]} {pprint.pformat(value, width=1)}")

    def test_identity_is_still_data(self):
        identity, again = during_call(lambda: (mpreg.caller(), mpreg.caller()), caller=CALLER)
        self.assertIs(identity, again)
        self.assertEqual(identity, CALLER)
        self.assertEqual(json.loads(json.dumps(identity)), CALLER)
        self.assertEqual(json.loads(_values.encode({"answer": identity})), {"answer": CALLER})
        self.assertEqual(repr(identity), "{'name': 'alice', 'claims': {'role': '…'}}")
        self.assertEqual(during_call(mpreg.caller), {})
