"""The classification of errors."""

import unittest

import mpreg


class ErrorTest(unittest.TestCase):
    def test_outage_differs_from_missing_record(self):
        lost = {"code": mpreg.NOT_FOUND, "details": {"lost": True}}
        for code, details, want in [
            (mpreg.UNAVAILABLE, {}, True),
            (mpreg.NOT_FOUND, {"lost": True}, True),
            (mpreg.NOT_FOUND, {"joining": True}, True),
            (mpreg.NOT_FOUND, {"cause": {"code": mpreg.NOT_FOUND, "details": {"cause": lost}}}, True),
            (mpreg.NOT_FOUND, {}, False),
            (mpreg.NOT_FOUND, {"cause": "a typo"}, False),
            (mpreg.FAILED, {"cause": lost}, False),
        ]:
            with self.subTest(code=code, details=details):
                self.assertIs(mpreg.Error(code, "failed", details).unavailable, want)
