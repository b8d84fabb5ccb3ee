"""A result has only the fields that its annotation declares."""

import collections
import copy
import dataclasses
import datetime
import math
import unittest
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, NamedTuple, TypedDict, TypeVar

from mpreg import _values
from mpreg._signature import Signature

from .test_fidelity import PYDANTIC, needs_pydantic_2, pydantic, sent
from .test_models import CODECS, returning

if PYDANTIC >= (2, 0):
    from .test_models import Masked

T = TypeVar("T")
ANN = {"name": "ann"}
STORED = ANN | {"secret": "hash"}


@dataclasses.dataclass
class User:
    name: str


@dataclasses.dataclass
class StoredUser(User):
    secret: str


class UserKeys(TypedDict):
    name: str


@dataclasses.dataclass
class Page(Generic[T]):
    items: list[T]


@dataclasses.dataclass
class Team:
    lead: User
    parts: "list[Team]"


def result(annotation, value):
    write = Signature(returning(annotation), True).write_result
    return sent(write(value) if write else value)


def model_classes():
    user = pydantic.create_model("User", name=(str, ...))
    return user, pydantic.create_model("StoredUser", __base__=user, secret=(str, ...))


class DeclaredFieldsTest(unittest.TestCase):
    def pairs(self):
        """Returns each kind of class with each kind of value that has more fields."""
        classes, values = [User, UserKeys], [StoredUser(**STORED), STORED]
        if pydantic:
            user, stored = model_classes()
            classes.append(user)
            values.append(stored(**STORED))
        return [(cls, value) for cls in classes for value in values]

    def test_in_every_container(self):
        for cls, value in self.pairs():
            for annotation, whole, want in [
                (cls, value, ANN),
                (cls | None, value, ANN),
                (cls | str | list[int], value, ANN),
                (cls | dict[str, int], value, ANN),
                (TypeVar("Bound", bound=cls), value, ANN),
                (Annotated[cls, "a user"], value, ANN),
                (list[cls], [value, value], [ANN, ANN]),
                (Sequence[cls | None], (value, None), [ANN, None]),
                (Iterator[cls], [value], [ANN]),
                (tuple[int, cls], (1, value), [1, ANN]),
                (tuple[cls, ...], (value,), [ANN]),
                (Mapping[int, list[cls]], {1: [value]}, {"1": [ANN]}),
                (collections.OrderedDict[str, cls], {"k": value}, {"k": ANN}),
                (NamedTuple("Pair", [("n", int), ("user", cls)]), (1, value), [1, ANN]),
                (Page[cls], Page([value]), {"items": [ANN]}),
                (Page[Page[cls]], Page([Page([value])]), {"items": [{"items": [ANN]}]}),
            ]:
                with self.subTest(annotation, value=value):
                    self.assertEqual(result(annotation, whole), want)

    def test_items_of_a_stream(self):
        for cls, value in self.pairs():

            def users() -> Iterator[cls]:
                yield

            def listed() -> list[cls]:
                yield

            def named() -> cls:
                yield

            for generator in users, listed, named:
                self.assertEqual(sent(Signature(generator, True).write_item(value)), ANN)

    def test_recursive_class(self):
        stored = StoredUser(**STORED)
        got = result(Team, Team(stored, [Team(stored, [])]))
        self.assertEqual(got, {"lead": ANN, "parts": [{"lead": ANN, "parts": []}]})

    def test_union_keeps_the_nearest_class(self):
        for user, stored in [(User, StoredUser), *([model_classes()] if pydantic else [])]:
            for annotation in user | stored, stored | user, Any, user | Any:
                self.assertEqual(result(annotation, stored(**STORED)), STORED)
                self.assertEqual(result(annotation, STORED), STORED)
                self.assertEqual(result(annotation, user(**ANN)), ANN)
            self.assertEqual(result(list[user] | list[stored], [stored(**STORED)]), [STORED])
            self.assertEqual(result(user | dict[str, str], STORED), STORED)

    def test_union_looks_inside_a_record(self):
        class Short(TypedDict):
            kind: Literal["short"]
            user: UserKeys

        class Long(TypedDict):
            kind: Literal["long"]
            user: StoredUser

        self.assertEqual(result(Short | Long, {"kind": "long", "user": STORED}), {"kind": "long", "user": STORED})
        self.assertEqual(result(Long | Short, {"kind": "short", "user": STORED}), {"kind": "short", "user": ANN})
        self.assertEqual(result(Page[User] | Page[list[User]], Page([[StoredUser(**STORED)]])), {"items": [[ANN]]})

    def test_value_of_another_shape_fails(self):
        for cls, value in self.pairs():
            shapes = (cls, {"error": "secret"}), (cls, [value]), (list[cls], value), (cls | int, [value])
            for annotation, whole in shapes:
                with self.subTest(annotation, value=whole), self.assertRaises(TypeError) as caught:
                    result(annotation, whole)
                self.assertNotRegex(str(caught.exception), "secret|hash")

    def test_missing_result_is_sent(self):
        for cls, _ in self.pairs():
            self.assertEqual([result(cls, None), result(list[cls], None)], [None, None])

    @unittest.skipUnless(pydantic, "needs pydantic")
    def test_within_a_model(self):
        user, stored = model_classes()
        team = pydantic.create_model("Team", lead=(user, ...), others=(dict[str, list[user]], ...), note=(Any, ...))
        value = team(lead=stored(**STORED), others={"k": [stored(**STORED)]}, note=stored(**STORED))
        self.assertEqual(result(team, value), {"lead": ANN, "others": {"k": [ANN]}, "note": STORED})

    @unittest.skipUnless(pydantic, "needs pydantic")
    def test_any_model_has_its_own_fields(self):
        user, stored = model_classes()
        self.assertEqual(result(pydantic.BaseModel, stored(**STORED)), STORED)
        if PYDANTIC >= (2, 0):
            self.assertEqual(result(list[pydantic.SerializeAsAny[user]], [stored(**STORED)]), [STORED])


@needs_pydantic_2
class MaskTest(unittest.TestCase):
    def test_dict_gets_the_mask_and_the_alias(self):
        card = pydantic.create_model("Card", number=(Masked, ...), user_id=(int, pydantic.Field(0, alias="userId")))
        for key in "user_id", "userId":
            self.assertEqual(result(card, {"number": "1234", key: 7}), {"number": "****", "userId": 7})

    def test_other_model_with_its_own_mask_fails(self):
        plain, masked = (pydantic.create_model("Card", number=(field, "1234")) for field in (str, Masked))
        wallet = pydantic.create_model("Wallet", card=(plain, ...))
        for annotation, value in (
            (plain, masked()),
            (dataclasses.make_dataclass("Card", ["number"]), masked()),
            (wallet, {"card": masked()}),
        ):
            self.assertRaisesRegex(TypeError, "Card (changes|masks)", result, annotation, value)

    def test_other_class_is_read_by_its_attributes(self):
        class Stored(pydantic.BaseModel):
            nick_name: str = pydantic.Field("ann", serialization_alias="nickName")
            data: bytes = b"abcd"

            @property
            def friends(self):
                return [StoredUser(**STORED)]

        user, _ = model_classes()
        fields = {"nick_name": (str, ""), "data": (pydantic.Base64Bytes, b""), "friends": (list[user], [])}
        got = result(pydantic.create_model("Public", **fields), Stored())
        self.assertEqual((got["nick_name"], got["data"].strip(), got["friends"]), ("ann", "YWJjZA==", [ANN]))

    def test_tag_of_a_dict_names_its_model(self):
        cat, dog = (pydantic.create_model(kind, kind=(Literal[kind], ...), legs=(int, 4)) for kind in ("cat", "dog"))
        self.assertEqual(result(cat | dog, {"kind": "dog", "secret": "hash"}), {"kind": "dog", "legs": 4})

    def test_subclass_with_its_own_mask_fails(self):
        card = pydantic.create_model("Card", number=(str, "1234"))
        for field in (Masked, "1234"), (str, pydantic.Field("1234", exclude=True)):
            masked = pydantic.create_model("MaskedCard", __base__=card, number=field)
            for annotation, value in (card, masked()), (list[card], [card(), masked()]):
                self.assertRaisesRegex(TypeError, "MaskedCard changes .* 'number'", result, annotation, value)

    def test_subclass_with_a_mask_on_its_own_field(self):
        card = pydantic.create_model("Card", number=(Masked, "1234"))
        stored = pydantic.create_model("StoredCard", __base__=card, pin=(Masked, "1"))
        self.assertEqual(result(card, stored()), {"number": "****"})

    def test_standard_dataclass(self):
        @dataclasses.dataclass
        class Card:
            number: Masked = "1234"
            pin: Annotated[str, pydantic.Field(exclude=True)] = "1"

        @dataclasses.dataclass
        class Decorated:
            number: str = "1234"

            @pydantic.field_serializer("number")
            def mask(self, _):
                return "****"

        for cls in Card, Decorated:
            self.assertEqual(result(list[cls], [cls()]), [{"number": "****"}])

    def test_serializer_that_pydantic_cannot_apply_is_refused(self):
        unknown = Annotated[list["Unknown"], Masked.__metadata__[0]]  # noqa: F821
        self.assertRaisesRegex(TypeError, "cannot apply the serializer", Signature, returning(unknown), True)

    def test_rows_are_copied(self):
        for field, value in (str, "é"), (float, math.inf), (datetime.date, datetime.date(2020, 2, 24)), (Any, [1]):
            row = pydantic.create_model("Row", tags=(list[field], ...))
            rows = [row(tags=[value])] * 9
            snapshot = _values.snapshot(Signature(returning(list[row]), True).write_result(rows), "")
            want = [{"tags": [copy.copy(value)]}] * 9
            rows[0].tags.append(value)
            if isinstance(value, list):
                rows[0].tags[0].append(2)
            if "cbor" in CODECS:
                message = _values.encode_answer("u", "answer", snapshot, attach=True)
                data = message if isinstance(message, str) else b"".join(message.pieces)
                self.assertEqual(_values.decode(data)["answer"], want)

    def test_row_that_cannot_be_sent_is_named(self):
        for field, value, reason in (
            (datetime.datetime, datetime.datetime.fromisoformat("2020-02-24"), "/1/f: the datetime has no time zone"),
            (Decimal, Decimal("NaN"), "/1/f: .* not a finite number"),
            (float, math.nan, "JSON cannot represent nan"),
        ):
            row = pydantic.create_model("Row", f=(field | None, None))
            for count in 1, 9:
                rows = [row(), row.model_construct(f=value)] * count
                self.assertRaisesRegex(ValueError, reason, result, list[row], rows)
