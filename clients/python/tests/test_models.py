"""pydantic finishes, builds and writes a model. mpreg only carries its bytes and arrays in binary."""

import contextlib
import dataclasses
import datetime
import sys
import types
import unittest
from typing import Annotated, Any, Generic, Literal, TypeVar

import mpreg
from mpreg import _values
from mpreg._signature import ArgumentError, Signature
from mpreg._typed import Definition

from .test_fidelity import PYDANTIC, convert, needs_pydantic, needs_pydantic_2, numpy, pydantic, sent

if hasattr(pydantic, "AliasChoices"):
    from pydantic import AfterValidator, BaseModel, BeforeValidator, Field, PlainSerializer, RootModel
    from pydantic.alias_generators import to_camel
    from pydantic_core import PydanticCustomError
    from typing_extensions import TypedDict

    Hex = Annotated[
        bytes,
        BeforeValidator(lambda value: bytes.fromhex(value) if isinstance(value, str) else value),
        PlainSerializer(lambda data: data.hex(), when_used="json"),
    ]
    Masked = Annotated[str, PlainSerializer(lambda _: "****", when_used="json")]

    class Card(BaseModel):
        number: Masked = "1234"

    class Arrays(BaseModel, arbitrary_types_allowed=True):
        pass


T = TypeVar("T")
CODECS = ("json", "cbor") if _values.cbor_available() else ("json",)
needs_arrays = unittest.skipUnless(numpy and _values.cbor_available(), "needs numpy and cbor2")


def received(value, codec):
    """Returns a value as its receiver decodes it."""
    message = _values.encode_answer("u", "answer", _values.snapshot(value, ""), attach=codec == "cbor")
    return _values.decode(message if isinstance(message, str) else b"".join(message.pieces))["answer"]


def returning(annotation):
    def f(): ...

    f.__annotations__ = {"return": annotation}
    return f


def in_json(serializer, **options):
    return PlainSerializer(serializer, when_used="json", **options)


def model_of(annotation, base=None):
    return pydantic.create_model("Model", __base__=base, f=(annotation, ...))


@needs_pydantic_2
class UnfinishedModelTest(unittest.TestCase):
    def load(self, source, field):
        """Runs source in a new module, where pydantic looks up the names of later classes."""
        module = types.ModuleType("unfinished")
        vars(module).update(BaseModel=BaseModel, __name__=module.__name__, F=field, pydantic=pydantic)
        sys.modules[module.__name__] = module
        self.addCleanup(sys.modules.pop, module.__name__, None)
        exec(source, vars(module))
        return module

    def test_declared_bytes(self):
        later = "\nclass Later(BaseModel): pass"
        dataclass = "@pydantic.dataclasses.dataclass"
        for source in [
            "class Model(BaseModel):\n f: F\n later: 'Later | None' = None" + later,
            "class Model(BaseModel):\n f: 'Later'\nLater = F",
            "class Model(BaseModel):\n f: F\n model_config = {'defer_build': True}",
            dataclass + "\nclass Model:\n f: F\n later: 'Later | None' = None" + later,
            dataclass + "(config={'defer_build': True})\nclass Model: f: F",
        ]:
            for field, text in (Hex, "74657374"), (pydantic.Base64Bytes, "dGVzdA=="):
                with self.subTest(source, text=text):
                    self.assertEqual(convert(self.load(source, field).Model, {"f": text}).f, b"test")
                    outer = self.load(source + "\nclass Outer(BaseModel): f: list[Model]", field).Outer
                    got = convert(outer, {"f": [{"f": text}]})
                    self.assertEqual((got.f[0].f, sent(got)["f"][0]["f"].strip()), (b"test", "dGVzdA=="))

    def test_class_that_is_defined_after_the_function_was_read(self):
        module = self.load("class Model(BaseModel):\n f: F\n later: 'Later | None' = None", Hex)
        definition = Definition(returning(module.Model))
        module.Later = int
        self.assertEqual(definition.read_result({"f": "74657374"}).f, b"test")

    def test_class_that_only_its_parent_can_finish(self):
        class Child(BaseModel):
            digest: Hex
            parent: "Parent | None" = None

        class Parent(BaseModel):
            child: Child

        got = convert(Parent, {"child": {"digest": "74657374"}})
        self.assertEqual((got.child.digest, sent(got)["child"]["digest"]), (b"test", "dGVzdA=="))

    def test_base_model_stays_unfinished(self):
        self.assertEqual(sent(model_of(BaseModel | None)(f=None)), {"f": None})
        self.assertFalse(BaseModel.__pydantic_complete__)

    def test_root_model(self):
        for field, text in (Hex, "74657374"), (pydantic.Base64Bytes, "dGVzdA=="):
            self.assertEqual(convert(RootModel[field], text).root, b"test")
            self.assertEqual(convert(RootModel[dict[str, field]], {"k": text}).root, {"k": b"test"})
            self.assertEqual(convert(model_of(RootModel[list[field]]), {"f": [text]}).f.root, [b"test"])
        self.assertEqual(convert(RootModel[bytes], "dGVzdA==").root, b"test")

    def test_bytes_beside_a_declared_form_are_base64(self):
        pair = tuple[Annotated[Masked, BeforeValidator(lambda text: text.strip())], bytes]
        self.assertEqual(convert(RootModel[pair], ["1", "dGVzdA=="]).root, ("1", b"test"))
        self.assertEqual(convert(model_of(pair), {"f": ["1", "dGVzdA=="]}).f, ("1", b"test"))


@needs_pydantic_2
class ValidatorInputTest(unittest.TestCase):
    def test_recursive_model(self):
        for data in bytes, str:

            class Folder(BaseModel):
                private: bool = False
                icon: data | None = None
                children: list["Folder"] = []

                @pydantic.model_validator(mode="before")
                @classmethod
                def inherit(cls, values):
                    for child in values.get("children", []):
                        if isinstance(child, dict):
                            child.setdefault("private", values.get("private", False))
                    return values

            for strict in False, True:
                got = convert(Folder, {"private": True, "children": [{"icon": "", "children": [{}]}]}, strict)
                self.assertTrue(got.children[0].children[0].private)

    def test_validator_gets_dicts(self):
        class Box(BaseModel, Generic[T]):
            f: T

        seen = []
        look = BeforeValidator(lambda parts: seen.append(parts) or parts)
        plain = dataclasses.make_dataclass("Plain", [("f", bytes)])
        checked = pydantic.dataclasses.dataclass(dataclasses.make_dataclass("Checked", [("f", bytes)]))
        for part in model_of(bytes), Box[bytes], plain, checked, model_of(bytes) | model_of(list[int]) | str:
            field = Annotated[list[part], look]
            holder = pydantic.dataclasses.dataclass(dataclasses.make_dataclass("Holder", [("f", field)]))
            parts = [{"f": "/w=="}]
            cases = [(field, parts), (model_of(field), {"f": parts}), (holder, {"f": parts})]
            for annotation, value in cases if PYDANTIC > (2, 0) else cases[:2]:  # 2.0 validates a dataclass twice
                with self.subTest(annotation, part=part):
                    seen.clear()
                    got = convert(annotation, value)
                    self.assertEqual((seen, getattr(got, "f", got)[0].f), ([[{"f": b"\xff"}]], b"\xff"))

    def test_rejection_is_not_evaded_with_instances(self):
        def reject_dict(part):
            if isinstance(part, dict):
                raise ValueError("forbidden")
            return part

        outer = model_of(Annotated[model_of(bytes), BeforeValidator(reject_dict)])
        self.assertRaisesRegex(ArgumentError, "forbidden", convert, outer, {"f": {"f": ""}})

    def test_validator_that_needs_an_instance_still_gets_one(self):
        outer = model_of(Annotated[model_of(bytes), BeforeValidator(lambda part: part.model_copy())])
        self.assertEqual(convert(outer, {"f": {"f": "/w=="}}).f.f, b"\xff")

    def test_union_decodes_only_the_bytes_of_the_member_that_fits(self):
        for binary_tag, text_tag, tag in (Literal["a"], Literal["b"], "b"), (int, str, "b"):
            binary = pydantic.create_model("Binary", tag=(binary_tag, ...), f=(bytes, ...))
            text = pydantic.create_model("Text", tag=(text_tag, ...), f=(str, ...))
            got = convert(model_of(binary | text), {"f": {"tag": tag, "f": "YWJj"}})
            self.assertEqual(got.f, text(tag=tag, f="YWJj"))

    @needs_pydantic(8, "a union that counts the fields of its members")
    def test_union_with_a_recursive_member_that_accepts_any_object(self):
        class Leaf(BaseModel):
            data: bytes

        class Node(BaseModel):
            key: bytes = b""
            children: "list[Node | Leaf]" = []

        inner = {"key": "/g==", "added_later": 1, "children": [{"data": "/w=="}]}
        got = convert(Node, {"children": [inner, {"data": "/Q=="}, {}]})
        self.assertEqual(got.children, [Node(key=b"\xfe", children=[Leaf(data=b"\xff")]), Leaf(data=b"\xfd"), Node()])

    def test_bytes_in_a_set_of_models(self):
        class Key(BaseModel, frozen=True):
            f: bytes

        self.assertEqual(convert(model_of(set[Key]), {"f": [{"f": "/w=="}]}).f, {Key(f=b"\xff")})

    def test_strict_model_with_bytes(self):
        class Strict(BaseModel, strict=True):
            pass

        point = dataclasses.make_dataclass("Point", [("day", datetime.date), ("data", bytes)])
        outer = model_of(tuple[point, model_of(datetime.timedelta, Strict)], Strict)
        got, wait = convert(outer, {"f": [{"day": "2020-02-24", "data": "/w=="}, {"f": "PT1S"}]}).f
        self.assertEqual((got, wait.f.seconds), (point(datetime.date(2020, 2, 24), b"\xff"), 1))

    def test_custom_error_is_a_rejection(self):
        def reject_dict(part):
            if isinstance(part, dict):
                raise PydanticCustomError("forbidden", "forbidden")
            return part

        outer = model_of(Annotated[model_of(bytes), BeforeValidator(reject_dict)] | str)
        self.assertRaisesRegex(ArgumentError, "forbidden", convert, outer, {"f": {"f": ""}})

    @needs_pydantic(5, "Discriminator")
    def test_discriminator_that_needs_an_instance_still_gets_one(self):
        members = Annotated[model_of(bytes), pydantic.Tag("model")] | Annotated[int, pydantic.Tag("int")]
        by_attribute = pydantic.Discriminator(lambda part: "model" if hasattr(part, "f") else None)
        self.assertEqual(convert(model_of(Annotated[members, by_attribute]), {"f": {"f": "/w=="}}).f.f, b"\xff")

    def test_retry_gets_the_original(self):
        def append(value):
            value["f"].append(0)
            return value

        class Strict(BaseModel, strict=True):
            day: datetime.date
            part: Annotated[model_of(list[int]), BeforeValidator(append)]

        self.assertEqual(convert(model_of(Strict), {"f": {"day": "2020-02-24", "part": {"f": []}}}).f.part.f, [0])
        lists = Annotated[dict[str, list[int]], BeforeValidator(append)]
        holder = pydantic.dataclasses.dataclass(dataclasses.make_dataclass("Holder", [("f", lists)]))
        self.assertEqual(convert(lists, {"f": [], "g": None})["f"], [0])
        classes = [model_of(lists), holder]
        for cls in classes if PYDANTIC > (2, 0) else classes[:1]:  # 2.0 validates a dataclass twice
            self.assertEqual(convert(cls, {"f": {"f": [], "g": None}}).f["f"], [0])

    def test_rejected_value_is_not_retried_unchanged(self):
        calls = []
        model = model_of(list[Annotated[int, AfterValidator(lambda n: calls.append(n) or int("bad"))]])
        self.assertRaises(ArgumentError, convert, model, {"f": [1]})
        self.assertEqual(calls, [1, 1])  # in pydantic's two modes

    def test_union_validates_once_if_its_members_convert_alike(self):
        calls = []
        counted = Annotated[int, AfterValidator(lambda n: calls.append(n) or n)]
        first, second = (pydantic.create_model("Part", key=(key, ...), f=(bytes, ...)) for key in (counted, str))
        self.assertEqual(convert(model_of(first | second), {"f": {"key": 1, "f": "/w=="}}).f.f, b"\xff")
        self.assertEqual(calls, [1])

    def test_union_validates_once_if_a_tag_names_its_member(self):
        calls = []
        counted = Annotated[bytes, AfterValidator(lambda data: calls.append(data) or data)]
        binary = pydantic.create_model("Binary", tag=(Literal["a"], ...), f=(counted, ...))
        text = pydantic.create_model("Text", tag=(Literal["b"], ...), f=(str, ...))
        convert(model_of(binary | text), {"f": {"tag": "a", "f": "/w=="}})
        self.assertEqual(calls, [b"\xff"])

    def test_bad_leaf_of_a_deep_union(self):
        class Tree(BaseModel):
            data: bytes = b""
            n: int = Field(0, le=9)
            child: "Tree | dict[str, str] | str" = ""

        tree = {"n": 99}
        for _ in range(30):  # it would not finish if each level doubled the work
            tree = {"child": tree}
        self.assertRaises(ArgumentError, convert, Tree, tree)

    def test_levels_of_a_deep_union_do_not_multiply_validations(self):
        calls = []

        class Tree(BaseModel):
            data: bytes = b""
            n: Annotated[int, Field(le=9), BeforeValidator(lambda n: calls.append(n) or n)] = 0
            child: "Tree | dict[str, int] | str" = ""

        def count(validate, value):
            calls.clear()
            with contextlib.suppress(ArgumentError, pydantic.ValidationError):
                validate(value)
            return len(calls)

        depth = 20
        for leaf, factor in ({"n": 1}, 1), ({"n": 99}, 3 * depth), ({"n": 99, "data": "/w=="}, 8 * depth):
            with self.subTest(leaf):
                tree = leaf | {"child": ""}
                for _ in range(depth):
                    tree = {"child": tree}
                self.assertLessEqual(count(lambda t: convert(Tree, t), tree), factor * count(Tree.model_validate, tree))


class NullTest(unittest.TestCase):
    def test_function_gets_an_empty_container(self):
        for annotation, empty in (list[int], []), (dict[str, int], {}), (bytes, b""), (list[int] | None, None):
            self.assertEqual(convert(annotation, None, strict=True), empty)
            self.assertEqual(convert(annotation, None, strict=False), empty)

    @needs_pydantic_2
    def test_union_prefers_the_member_that_keeps_null(self):
        self.assertIsNone(convert(list[int] | Literal["all", None], None))
        for make in model_of, lambda field: dataclasses.make_dataclass("Part", [("f", field)]):
            self.assertIsNone(convert(make(list[int]) | make(list[int] | None), {"f": None}).f)

    @needs_pydantic_2
    def test_model_under_a_constraint(self):
        seen = []
        models = Annotated[list[model_of(list[int])], BeforeValidator(lambda parts: seen.append(parts) or parts)]
        self.assertEqual((convert(models, [{"f": None}], strict=False)[0].f, seen[-1]), ([], [{"f": []}]))

    @needs_pydantic_2
    @needs_arrays
    def test_array(self):
        floats = numpy.ndarray[Any, numpy.dtype[numpy.float32]]
        for got in convert(floats, None), convert(model_of(floats, Arrays), {"f": None}).f:
            self.assertEqual((got.shape, got.dtype), ((0,), "float32"))
        self.assertIsNone(convert(floats | None, None))
        self.assertIsNone(convert(floats | Literal["all", None], None))

    def test_item_of_an_input_stream(self):
        def total(rows: mpreg.Input[list[int]]): ...

        self.assertEqual(Signature(total, False).input.item.apply(None, strict=True), [])

    @unittest.skipUnless(pydantic, "needs pydantic")
    def test_model(self):
        fields = {"tags": list[str], "meta": dict[str, str], "data": bytes, "unset": list[str] | None}
        model = pydantic.create_model("Document", **{name: (hint, ...) for name, hint in fields.items()})
        outer = pydantic.create_model("Outer", parts=(list[model], ...))
        for strict in False, True:
            (got,) = convert(outer, {"parts": [dict.fromkeys(fields)]}, strict).parts
            self.assertEqual((got.tags, got.meta, got.data, got.unset), ([], {}, b"", None))

    @needs_pydantic_2
    def test_pydantic_dataclass(self):
        document = pydantic.dataclasses.dataclass(dataclasses.make_dataclass("Document", [("tags", list[str])]))
        self.assertEqual(convert(document, {"tags": None}, strict=False), document([]))

    @needs_pydantic_2
    def test_validator_that_handles_null_gets_it(self):
        model = model_of(Annotated[bytes, BeforeValidator(lambda data: b"unset" if data is None else data)])
        self.assertEqual(convert(model, {"f": None}).f, b"unset")

    @needs_pydantic_2
    def test_validator_changes_a_value_once(self):
        class Price(BaseModel):
            cents: int
            tags: list[str]

            @pydantic.model_validator(mode="before")
            @classmethod
            def scale(cls, values):
                values["cents"] *= 100
                return values

        self.assertEqual(convert(Price, {"cents": 1, "tags": None}).cents, 100)
        self.assertEqual(convert(model_of(list[Price]), {"f": [{"cents": 1, "tags": None}]}).f[0].cents, 100)


@needs_pydantic_2
class KeyTest(unittest.TestCase):
    @needs_pydantic(1, "2.0 gives a TypedDict no aliases")
    def test_mask_and_bytes_below_an_alias(self):
        class Camel(BaseModel, alias_generator=to_camel, populate_by_name=True):
            pass

        fields = {"credit_card": Card, "card_scan": bytes}
        for part in TypedDict("Part", fields), dataclasses.make_dataclass("Part", fields.items()):
            model = model_of(list[part], Camel)
            value = model(f=[part(credit_card=Card(), card_scan=b"\xff")])
            for codec in CODECS:
                with self.subTest(part, codec=codec), self.assertNoLogs("mpreg"):
                    data = received(value, codec)
                    self.assertEqual(next(iter(data["f"][0].values())), {"number": "****"})
                    want = part(credit_card=Card(number="****"), card_scan=b"\xff")
                    self.assertEqual(convert(model, data).f, [want])

    def test_mask_in_a_set_and_in_undeclared_fields(self):
        class Number(RootModel[Masked], frozen=True):
            pass

        class Open(BaseModel, extra="allow"):
            __pydantic_extra__: dict[str, Masked]

        self.assertEqual(sent(model_of(set[Number])(f=["1234"])), {"f": ["****"]})
        self.assertEqual(sent(Open(card="1234")), Open(card="1234").model_dump(mode="json"))

    def test_set_keeps_its_members(self):
        class Pair(RootModel[tuple[Masked, int]], frozen=True):
            pass

        class Plain(RootModel[tuple[Any, datetime.date]], frozen=True):
            pass

        self.assertEqual(sent(model_of(set[Pair])(f=[("1", 0), ("2", 0)])), {"f": [["****", 0]] * 2})
        self.assertEqual(sent(model_of(set[Plain])(f=[(1, "2020-02-24")])), {"f": [[1, "2020-02-24"]]})

    @needs_pydantic(1, "2.0 gives a TypedDict no aliases")
    def test_mask_below_the_alias_of_a_declared_base_class(self):
        class Base(BaseModel, alias_generator=str.upper, populate_by_name=True):
            part: TypedDict("Part", {"credit_card": Card})

        class Derived(Base, alias_generator=to_camel):
            pass

        got = sent(model_of(Base)(f=Derived(part={"credit_card": Card()})))
        self.assertEqual(got, {"f": {"PART": {"CREDIT_CARD": {"number": "****"}}}})

    @needs_pydantic(1, "2.0 changes the schema itself")
    def test_constraint_does_not_change_a_model(self):
        class Labels(TypedDict):
            name: str

        model = model_of(tuple[Labels, Labels])
        before = repr(model.__pydantic_core_schema__)
        convert(Annotated[tuple[model, Labels], Field(max_length=2)], [{"f": [{"name": ""}] * 2}, {"name": ""}])
        self.assertEqual(repr(model.__pydantic_core_schema__), before)

    def test_key_of_a_dict_is_no_alias(self):
        class Digits(BaseModel):
            last: Annotated[str, in_json(lambda text: text[-1])]

        class Camel(BaseModel, alias_generator=to_camel):
            part: TypedDict("Part", {"a_b": int}) | None = None
            cards: dict[str, Digits]

        got = sent(Camel(cards={"a_b": Digits(last="01"), "aB": Digits(last="02")}))["cards"]
        self.assertEqual(got, {"a_b": {"last": "1"}, "aB": {"last": "2"}})

    def test_undeclared_field_with_the_name_of_an_aliased_one(self):
        class Open(BaseModel, extra="allow"):
            card: Card = Field(alias="creditCard")

        self.assertEqual(sent(Open(creditCard=Card(), card=1))["creditCard"], {"number": "****"})

    def test_typed_dict_under_a_constraint_keeps_undeclared_keys(self):
        class Labels(TypedDict):
            name: str

        value = {"name": "a", "extra": 1}
        for strict in False, True:
            self.assertEqual(convert(Annotated[Labels, AfterValidator(lambda d: d)], value, strict), value)
            self.assertEqual(convert(Annotated[list[Labels], Field(max_length=1)], [value], strict), [value])
        self.assertEqual(convert(model_of(Labels), {"f": value}).f, {"name": "a"})

    def test_other_classes_under_a_constraint_do_not(self):
        class Closed(TypedDict):
            __pydantic_config__ = pydantic.ConfigDict(extra="forbid")
            name: str

        point = dataclasses.make_dataclass("Point", [("name", str)])
        values = [{"name": "a", "extra": 1}]
        self.assertRaises(ArgumentError, convert, Annotated[list[Closed], Field(max_length=1)], values)
        self.assertEqual(vars(convert(Annotated[list[point], Field(max_length=1)], values)[0]), {"name": "a"})
