"""Properties of the parsers, on random inputs. The seeds are fixed; MPREG_TEST_SEEDS=N tries more of them."""

import datetime
import decimal
import itertools
import json
import os
import random
import struct
import unittest
import uuid
from unittest import mock

from websockets.frames import Frame, Opcode

from mpreg import _arrays, _cbor, _dialer, _dotenv, _frames, _settings, _values

SEEDS = int(os.environ.get("MPREG_TEST_SEEDS", "200"))
WORDS = ["a", "0", "~", "~1", "/", '"', "'", "\\", "$A", "#", " ", "\n", "=", "é", "😀", "null", '"1":']

needs_cbor = unittest.skipUnless(_values.cbor_available(), "needs cbor2")


def for_all(check):
    """Turns a method that takes a random generator into a test."""

    def test(self):
        for seed in range(SEEDS):
            try:
                check(self, random.Random(seed))
            except Exception as error:
                raise AssertionError(f"failed with seed {seed}") from error

    return test


def text(rng, words=WORDS):
    return "".join(rng.choices(words, k=rng.randrange(5)))


def json_scalar(rng):
    return rng.choice([None, True, text(rng), rng.getrandbits(rng.randrange(80)) - 2**40, rng.uniform(-1, 1) * 1e30])


def cbor_scalar(rng):
    return rng.choice([
        json_scalar(rng),
        rng.randbytes(rng.choice([0, 24, _cbor._LARGE - 1, _cbor._LARGE, 1 << 16])),
        float("inf"),
        decimal.Decimal(rng.randrange(-(10**20), 10**20)).scaleb(rng.randrange(-30, 30)),
        uuid.UUID(int=rng.getrandbits(128)),
        datetime.date.fromordinal(rng.randrange(1, 3_000_000)),
        datetime.datetime.fromtimestamp(rng.randrange(2**32), datetime.timezone.utc),
        {rng.randrange(9), text(rng)},
    ])  # fmt: skip


def tree(rng, scalar, depth=3):
    kind = rng.randrange(3) if depth else 0
    if kind == 0:
        return scalar(rng)
    parts = [tree(rng, scalar, depth - 1) for _ in range(rng.randrange(4))]
    return parts if kind == 1 else {text(rng): part for part in parts}


def mutated(rng, data):
    data = bytearray(data)
    for _ in range(rng.randrange(1, 4)):
        at = rng.randrange(min(len(data), 300) + 1)
        data[at : at + rng.choice([0, 1, 1, 1, len(data)])] = rng.randbytes(rng.randrange(2))
    return bytes(data)


def chunks(rng, data):
    cuts = sorted(rng.choices(range(len(data) + 1), k=rng.randrange(20)))
    return [data[start:end] for start, end in itertools.pairwise([0, *cuts, len(data)])]


def request(args, kwargs, attach):
    command = {"name": "a", "arguments": _values.Arguments(args, kwargs)}
    message = _values.encode_request({"role": "rpc", "u": "7", "cmds": [command]}, attach)
    return message.encode() if isinstance(message, str) else b"".join(message.pieces)


def received(*attachments):
    index = [[f"/item/{i}", len(data)] for i, data in enumerate(attachments)]
    head = json.dumps({"role": "rpc-item", "u": "7", "item": [None] * len(index), "cbor": index}).encode()
    return _values.decode(b"".join([b"\0", len(head).to_bytes(4, "big"), head, *attachments]))["item"]


def tagged(tag, content):
    import cbor2

    return cbor2.CBORTag(tag, content)


def shaped(shape, elements):
    import cbor2

    return cbor2.dumps(tagged(_arrays.MULTIDIMENSIONAL, [shape, elements]))


def without_numpy():
    return mock.patch.object(_arrays, "load_numpy", lambda: None)


class MessagesTest(unittest.TestCase):
    def check_round_trip(self, rng, scalar, attach):
        args, kwargs = [tree(rng, scalar)], {text(rng): tree(rng, scalar) for _ in range(2)}
        (command,) = _values.decode(request(args, kwargs, attach))["cmds"]
        self.assertTrue((command["args"], command["kwargs"]) == (args, kwargs))

    @for_all
    def test_json_round_trip(self, rng):
        self.check_round_trip(rng, json_scalar, attach=False)

    @needs_cbor
    @for_all
    def test_attachments_round_trip(self, rng):
        self.check_round_trip(rng, cbor_scalar, attach=True)

    @needs_cbor
    @for_all
    def test_a_damaged_message_is_a_decode_error(self, rng):
        data = request([b"", tree(rng, cbor_scalar)], {}, attach=True)
        self.assertRaises(_values.DecodeError, _values.decode, data[: rng.randrange(len(data))])
        try:
            message = _values.decode(mutated(rng, data))
        except _values.DecodeError:
            return
        self.assertNotIn("cbor", message)

    def test_a_message_must_be_an_object(self):
        for data in "[]", b"7", b"\0\0\0\0\x017":
            self.assertRaisesRegex(_values.DecodeError, "not a JSON object", _values.decode, data)

    @needs_cbor
    @for_all
    def test_a_damaged_attachment_fails_only_its_call(self, rng):
        data = b"".join(_cbor.write(tree(rng, lambda rng: rng.choice([json_scalar(rng), rng.randbytes(3)]))))
        try:
            received(mutated(rng, data))
        except _values.DecodeError as error:
            self.assertEqual((error.role, error.u), ("rpc-item", "7"))

    @needs_cbor
    @for_all
    def test_large_strings_are_read_as_cbor2_reads_them(self, rng):
        import cbor2

        def scalar(rng):
            size = _cbor._LARGE + rng.randrange(-1, 2)
            lookalike = (b"\x59\x40\x00" * size)[:size]  # consists of the heads of large strings
            return rng.choice([json_scalar(rng), lookalike, lookalike.decode(), int.from_bytes(lookalike, "big")])

        data = cbor2.dumps(tree(rng, scalar))
        self.assertTrue(received(data) == [cbor2.loads(data)])


@needs_cbor
class ArraysTest(unittest.TestCase):
    @for_all
    def test_typed_arrays_have_the_layout_of_rfc_8746(self, rng):
        tag = rng.choice(sorted(_arrays.FORMATS))
        is_float, signed, little, width = tag & 16, tag & 8, tag & 4, tag & 3
        code = ("efd" if is_float else "bhiq" if signed else "BHIQ")[width]
        rows, columns = rng.randrange(4), rng.choice([0, 1, 3, 2100])
        want = [rng.choices(range(-100 if signed or is_float else 0, 100), k=columns) for _ in range(rows)]
        data = struct.pack(f"{'<' if little else '>'}{rows * columns}{code}", *itertools.chain(*want))
        attachment = shaped([rows, columns], tagged(tag, data))
        if _arrays.load_numpy():
            self.assertTrue(received(attachment)[0].tolist() == want)
        with without_numpy():
            self.assertTrue(received(attachment) == [want])
            self.assertRaises(_values.DecodeError, received, shaped([rows, columns], tagged(tag, data + b"\0")))

    @unittest.skipUnless(_arrays.load_numpy(), "needs numpy")
    @for_all
    def test_numpy_round_trip(self, rng):
        numpy = _arrays.load_numpy()
        dtype = numpy.dtype(rng.choice("<>") + rng.choice(sorted(_arrays._TAGS)))
        shape = rng.choices([0, 1, 2, 17], k=rng.randrange(1, 4))
        array = numpy.frombuffer(rng.randbytes(int(numpy.prod(shape)) * dtype.itemsize), dtype).reshape(shape)
        array = rng.choice([array, array.T, array[::-2]])
        (got,) = _values.decode(request([array], {}, attach=True))["cmds"][0]["args"]
        self.assertEqual((got.shape, got.dtype), (array.shape, dtype.newbyteorder("=")))
        self.assertTrue(got.astype(dtype).tobytes() == array.tobytes())

    @for_all
    def test_any_shape_makes_a_bounded_number_of_lists(self, rng):
        def lists(value):
            return 1 + sum(map(lists, value)) if isinstance(value, list) else 0

        limit = 100
        shape = rng.choices([0, 0, 1, 1, 2, 30, 90, -1, 0.5, 2**40], k=rng.randrange(5))
        attachments = [shaped(shape, [True] * rng.choice([0, 0, 1, 2]))] * rng.randrange(1, 4)
        with without_numpy(), mock.patch.object(_arrays, "_MAX_EMPTY_ROWS", limit):
            try:
                got = received(*attachments)
            except _values.DecodeError:
                return
        self.assertLessEqual(lists(got), limit + 4)

    def test_limits_without_numpy(self):
        with without_numpy():
            self.assertEqual(received(shaped([2, 0, 2**40], [])), [[[], []]])
            for shape, elements in ([2**32, 0], []), ([2**20, 1, 0], []), ([1] * 65, [1]):
                self.assertRaises(_values.DecodeError, received, shaped(shape, elements))


class FramesTest(unittest.TestCase):
    LIMIT = 70_000

    def stream(self, rng):
        """Returns messages, and their frames with pings in between."""
        messages, frames = [], []
        for _ in range(rng.randrange(1, 4)):
            message = rng.choice([text(rng), rng.randbytes(rng.choice([0, 125, 126, 65535, 65536, self.LIMIT]))])
            is_text = isinstance(message, str)
            fragments = chunks(rng, message.encode() if is_text else message)
            for i, fragment in enumerate(fragments):
                opcode = Opcode.CONT if i else Opcode.TEXT if is_text else Opcode.BINARY
                frames += [Frame(Opcode.PING, b"p")] * rng.randrange(2)
                frames.append(Frame(opcode, fragment, fin=i == len(fragments) - 1))
            messages.append(message)
        return messages, b"".join(frame.serialize(mask=False) for frame in frames)

    def read(self, pieces):
        """Returns the messages, followed by None if the stream is invalid."""
        reader, messages = _frames.Reader(self.LIMIT), []
        try:
            for piece in pieces:
                for message in reader.feed(memoryview(piece)):
                    if not isinstance(message, _frames.ControlFrame):
                        self.assertLessEqual(reader.message_size, self.LIMIT)
                        messages.append(message if isinstance(message, str) else bytes(message))
                reader.release_buffer()
        except ValueError:
            messages.append(None)
        return messages

    @for_all
    def test_round_trip(self, rng):
        messages, data = self.stream(rng)
        self.assertTrue(self.read(chunks(rng, data)) == messages)

    @for_all
    def test_a_damaged_stream_reads_the_same_in_any_chunks(self, rng):
        data = mutated(rng, self.stream(rng)[1])
        self.assertTrue(self.read(chunks(rng, data)) == self.read([data]))


class SettingsTest(unittest.TestCase):
    @for_all
    def test_dotenv_round_trip(self, rng):
        want, lines = {}, []
        for _ in range(4):
            name, value = rng.choice("ABC"), text(rng)
            single = "'" + value.replace("'", "'\"'\"'") + "'"
            double = '"' + "".join("\\" + c if c in '"\\$' else c for c in value) + '"'
            quoted = double if "\\" in value else rng.choice([single, double])  # \' may be an apostrophe
            line = f"{name}={quoted}"
            lines.append(rng.choice([line, f"export {line}", f"{line} # comment"]))
            lines.append(rng.choice(["", "[section]", "#" + text(rng).replace("\n", "")]))
            want[name] = value
        self.assertEqual(_dotenv.parse("\n".join(lines), {}).values, want)

    @for_all
    def test_no_dotenv_text_changes_an_earlier_line(self, rng):
        rest = "".join(text(rng, [*WORDS, "B=", "\nB=", "${", ":-", ":?", "}"]) for _ in range(9))
        self.assertEqual(_dotenv.parse(f"FIRST=1\n{rest}", {}).values["FIRST"], "1")

    @for_all
    def test_a_list_of_urls_splits_into_them(self, rng):
        urls = tuple(rng.choices(["ws://a", "wss://b:1/p", "ws://c?k=a,b", "ws://d/?k=a,b,c@d"], k=rng.randrange(1, 4)))
        listed = "".join(url + rng.choice([",", " , ", ",,"]) for url in urls)
        self.assertEqual(_settings.split_urls([listed]), urls)

    @for_all
    def test_a_redacted_url_has_no_password_and_no_query(self, rng):
        scheme, address = rng.choice(["ws://", "wss://"]), rng.choice(["a", "a:1", "[::1]:1", "a/b", "a:1/b:c"])
        secret = "s" + text(rng, ["s", "1", ":", "/", "?", "#", "@"])
        for url in f"{scheme}{address}?k={secret}", f"{scheme}user:{secret.replace('@', '')}@{address}":
            self.assertEqual(_dialer.redact(url), scheme + address, url)
