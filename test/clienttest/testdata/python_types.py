"""Sends values of random annotations by every route, and prints where they differ from pydantic's JSON round trip.

The generators avoid the deliberate differences, which docs/reference/sdks.md lists under "Differences from pydantic".
"""

import asyncio
import dataclasses
import datetime
import enum
import json
import random
import sys
import uuid
from collections.abc import Iterator
from decimal import Decimal
from typing import Annotated, Literal

import pydantic
from pydantic import AfterValidator, BeforeValidator, Field, PlainSerializer
from typing_extensions import TypedDict

import mpreg

BYTES = {"ser_json_bytes": "base64", "val_json_bytes": "base64"}
ZONE = datetime.timezone(datetime.timedelta(hours=2))
Color = enum.Enum("Color", {"RED": "red", "BLUE": "blue"})
Masked = Annotated[str, PlainSerializer(lambda text: "**" + text[-2:], when_used="json")]
ByMode = Annotated[str, PlainSerializer(lambda text, info: info.mode)]
Hex = Annotated[
    bytes,
    PlainSerializer(bytes.hex, when_used="json"),
    BeforeValidator(lambda value: bytes.fromhex(value) if isinstance(value, str) else value),
]

KEYS = [
    (str, lambda r: r.choice(["pen", "apple", "ü", "ink", "banana"])),
    (uuid.UUID, lambda r: uuid.UUID(int=r.getrandbits(128))),
    (int, lambda r: r.randint(-20, 20)),
    (Color, lambda r: r.choice(list(Color))),
    (datetime.date, lambda r: datetime.date(2020, 2, r.randint(1, 29))),
]
LEAVES = [
    *KEYS,
    (float, lambda r: r.randint(-8, 8) / 2),
    (bool, lambda r: r.random() < 0.5),
    (bytes, lambda r: r.choice([b"", b"text", b"\x80\x00"])),
    (Decimal, lambda r: Decimal(r.randint(-999, 999)) / 100),
    (datetime.datetime, lambda r: datetime.datetime.fromtimestamp(r.getrandbits(30), ZONE)),
    (Literal["a", 1], lambda r: r.choice(["a", 1])),
    (Annotated[int, Field(le=90)], lambda r: r.randint(0, 90)),
    (Annotated[float, Field(gt=0)], lambda r: float(r.randint(1, 9))),
    (Annotated[str, AfterValidator(lambda text: text + "!")], lambda r: "once"),
    (Masked, lambda r: str(r.getrandbits(40))),
    (ByMode, lambda r: "unwritten"),
    (Hex, lambda r: r.randbytes(4)),
    (pydantic.HttpUrl, lambda r: pydantic.HttpUrl("http://example.com/a")),
]


def draw(r, depth):
    """Returns an annotation, and a function that makes its values."""
    if depth == 0:
        return r.choice(LEAVES)
    (a, make_a), (b, make_b) = draw(r, depth - 1), draw(r, r.randrange(depth))
    key, make_key = r.choice(KEYS)
    match r.randrange(10):
        case 0:
            return list[a], lambda r: [make_a(r) for _ in range(r.randrange(3))]
        case 1:
            return dict[key, a], lambda r: {make_key(r): make_a(r) for _ in range(3)}
        case 2:
            return tuple[a, b], lambda r: (make_a(r), make_b(r))
        case 3:
            return a | None, lambda r: r.choice([None, make_a(r)])
        case 4:
            return set[key], lambda r: {make_key(r), make_key(r)}
        case 5:
            cls = build = dataclasses.make_dataclass("Plain", [("z", a), ("ab", b)])
        case 6:
            cls = build = TypedDict("Keys", {"z": a, "ab": b})
        case _:
            config = BYTES | r.choice([{}, {"strict": True}, {"alias_generator": str.upper}])
            cls = pydantic.create_model("Model", __config__=config, z=(a, ...), ab=(b, ...))
            build = cls.model_construct
    return cls, lambda r: build(z=make_a(r), ab=make_b(r))


def same(got, want, ordered):
    """Is like ==, but also compares types, and if ordered, the order of keys."""
    if type(got) is not type(want):
        return False
    if isinstance(want, pydantic.BaseModel) or dataclasses.is_dataclass(want):
        return same(vars(got), vars(want), ordered)
    if isinstance(want, dict):
        keys = list if ordered else set
        return keys(got) == keys(want) and all(same(got[key], want[key], ordered) for key in want)
    if isinstance(want, list | tuple):
        return len(got) == len(want) and all(same(*pair, ordered) for pair in zip(got, want, strict=True))
    return got == want


class Case:
    def __init__(self, seed):
        r = random.Random(seed)
        self.seed = seed
        kind, make = draw(r, seed % 4)
        self.value = value = make(r)
        oracle = pydantic.TypeAdapter(tuple[kind], config=BYTES)
        text = oracle.dump_json((value,), by_alias=True)
        self.json, self.want = json.loads(text)[0], oracle.validate_json(text)[0]
        self.received = received = []

        async def take(x: kind) -> None:
            received.append(x)

        async def upload(items: mpreg.Input[kind]) -> None:
            received.extend([item async for item in items])

        async def give() -> kind:
            return value

        def items() -> Iterator[kind]:
            yield value

        self.take, self.give, self.items = take, give, items
        self.functions = take, upload, give, items
        for function in self.functions:
            mpreg.function(name=f"{function.__name__}{seed}", strict=r.random() < 0.5)(function)

    def routes(self, cluster, binary):
        take, give = f"take{self.seed}", f"give{self.seed}"

        async def result():
            self.received.append(await cluster.call(self.give))

        async def stream():
            self.received.extend([item async for item in cluster.stream(self.items)])

        async def graph():
            request = cluster.request()
            given = request.add(self.give)
            request.add(self.take, given)
            request.returns(given)
            self.received.append((await request.run())[given])

        return {
            "argument": cluster.call(self.take, self.value),
            "pydantic's JSON as a keyword": cluster.call(take, x=self.json),
            "input": cluster.call(f"upload{self.seed}", iter([self.json])),
            "result": result(),
            "stream": stream(),
            "graph": graph(),
            "Go": cluster.call("through_go", give, take, binary),
            "JavaScript": cluster.call("through_javascript", give, take, binary),
        }

    async def check(self, cluster):
        failures = []
        for codec in "json", "cbor":
            for route, call in self.routes(cluster.options(codec=codec), codec == "cbor").items():
                self.received.clear()
                try:
                    await call
                except (mpreg.Error, TypeError, ValueError) as error:
                    self.received.append(error)
                ordered = route not in ("Go", "JavaScript")  # Go's maps have no order, and JavaScript sorts numbers
                if not self.received or not all(same(got, self.want, ordered) for got in self.received):
                    failures.append(f"{route} in {codec}: got {self.received!r}")
        if failures:
            print(f"seed {self.seed} fails on {len(failures)} routes, such as {failures[0]}, want {self.want!r}")


async def main():
    seeds = range(int(sys.argv[1]))
    async with mpreg.Cluster() as cluster:
        for first in seeds[::50]:  # a node limits the functions of one worker
            cases = [Case(seed) for seed in seeds[first : first + 50]]
            worker = mpreg.Worker(functions=[function for case in cases for function in case.functions])
            serving = asyncio.create_task(worker.serve())
            for case in cases:
                await case.check(cluster.options(wait=True, timeout=60))
            await worker.leave()
            await serving
    print("done")


asyncio.run(main())
