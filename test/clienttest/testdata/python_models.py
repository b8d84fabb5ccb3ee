"""A worker whose functions take and return models. Some of them make typed calls of Go functions."""

import datetime
from collections.abc import Iterator
from decimal import Decimal
from typing import Annotated

import pydantic

import mpreg

Hex = Annotated[
    bytes,
    pydantic.BeforeValidator(lambda value: bytes.fromhex(value) if isinstance(value, str) else value),
    pydantic.PlainSerializer(bytes.hex, when_used="json"),
]


class Blob(pydantic.BaseModel):
    hex: Hex
    encoded: pydantic.Base64Bytes


class Transfer(pydantic.BaseModel):
    amount: Decimal


class Hold(pydantic.BaseModel):
    ttl: datetime.timedelta


class User(pydantic.BaseModel):
    name: str


class StoredUser(User):
    password_hash: str


@mpreg.declare("transfer")
def transfer() -> Transfer:
    raise NotImplementedError


@mpreg.declare("transfers")
def transfers() -> Iterator[Transfer]:
    raise NotImplementedError


@mpreg.function
def price(cents: int, discount: Annotated[int, pydantic.Field(le=90)]) -> int:
    return cents * (100 - discount) // 100


@mpreg.function
def users() -> list[User]:
    return [StoredUser(name="ann", password_hash="hash")]


@mpreg.function
def same_blob(blob: Blob) -> Blob:
    return blob


@mpreg.function
def hold(request: Hold) -> float:
    return request.ttl.total_seconds()


@mpreg.function
async def digits(argument: Transfer, items: mpreg.Input[Transfer]) -> list[str]:
    cluster = mpreg.cluster()
    found = [argument, *[item async for item in items], await cluster.call(transfer)]
    return [str(each.amount) for each in found + [item async for item in cluster.stream(transfers)]]


@mpreg.function
def rate(amount: Decimal, other: float) -> str:
    return f"{amount} {type(other).__name__}"


mpreg.serve()
