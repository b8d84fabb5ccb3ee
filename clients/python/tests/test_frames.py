"""Data frames, checked against those of the websockets package."""

import random
import unittest

from websockets.frames import Frame, Opcode

from mpreg import _arrays, _frames


def frame(opcode, payload, fin=True):
    return Frame(opcode, payload, fin).serialize(mask=False)


def read(chunks, limit=1 << 20):
    reader = _frames.Reader(limit)
    messages = []
    for chunk in chunks:
        messages += (bytes(m) if isinstance(m, memoryview) else m for m in reader.feed(memoryview(chunk)))
        reader.release_buffer()
    return messages


class FramesTest(unittest.TestCase):
    def test_reads_a_stream_that_is_split_anywhere(self):
        text, large, ping = "é".encode(), random.randbytes(70_000), frame(Opcode.PING, b"abc")
        stream = b"".join([
            frame(Opcode.TEXT, text[:1], fin=False), ping, frame(Opcode.CONT, b"", fin=False),
            frame(Opcode.CONT, text[1:]), frame(Opcode.TEXT, b""), frame(Opcode.BINARY, large[:126], fin=False),
            frame(Opcode.CONT, large[126:]), frame(Opcode.BINARY, b"x", fin=False), frame(Opcode.CONT, b""),
        ])  # fmt: skip
        for step in 1, 2, 3, 7, 150, len(stream):
            with self.subTest(step=step):
                got = read(stream[i : i + step] for i in range(0, len(stream), step))
                self.assertEqual(got, [ping, "é", "", large, b"x"])
                self.assertEqual([isinstance(m, _frames.ControlFrame) for m in got], [True] + [False] * 4)

    def test_rejects(self):
        start = frame(Opcode.BINARY, b"123", fin=False)
        for name, stream in {
            "continuation of nothing": frame(Opcode.CONT, b""),
            "message within a message": start + frame(Opcode.TEXT, b""),
            "too large": start + frame(Opcode.CONT, b"456")[:2],
            "reserved bit": b"\xc1\x00",
            "unknown opcode": b"\x83\x00",
            "masked": Frame(Opcode.TEXT, b"").serialize(mask=True),
            "long control frame": b"\x89\x7e\x01\x00",
            "invalid UTF-8": frame(Opcode.TEXT, b"\xff"),
        }.items():
            with self.subTest(name):
                self.assertRaises(ValueError, read, [stream], limit=5)

    @unittest.skipUnless(_arrays.load_numpy(), "needs numpy")
    def test_masks_with_numpy(self):
        for size in range(65535, 65541):
            payload, fin = memoryview(random.randbytes(size + 1))[1:], size % 2 == 0
            with self.subTest(size=size):
                got = _frames.data_frame(Opcode.BINARY, payload, fin)
                head = len(got) - size - 4
                key = got[head : head + 4]
                plain = bytes(byte ^ key[i % 4] for i, byte in enumerate(got[head + 4 :]))
                unmasked = bytes([got[0], got[1] ^ 0x80]) + got[2:head] + plain
                self.assertTrue(unmasked == frame(Opcode.BINARY, bytes(payload), fin))
