"""Within a model, mpreg must decode the bytes of the member of a union that pydantic then chooses."""

import datetime
import unittest
from typing import Annotated, Any, Literal

from .test_fidelity import convert, needs_pydantic, needs_pydantic_2, pydantic, sent
from .test_models import model_of

if hasattr(pydantic, "AliasChoices"):
    from pydantic import BaseModel, Field

    class Blob(BaseModel):
        data: bytes


@needs_pydantic(8, "a union that counts the fields of its members")
class RecursiveUnionTest(unittest.TestCase):
    def test_tag_rules_out_a_recursive_member_that_knows_more_fields(self):
        class Leaf(BaseModel):
            kind: Literal["leaf"]
            data: bytes

        class Node(BaseModel):
            kind: Literal["node"] = "node"
            name: str = ""
            children: "list[Node | Leaf]" = []

        got = convert(Node, {"children": [{"kind": "leaf", "data": "/w==", "name": "", "children": []}]})
        self.assertEqual(got.children, [Leaf(kind="leaf", data=b"\xff")])

    def test_scalars_and_lists_beside_a_recursive_member(self):
        class Node(BaseModel):
            children: "list[Node | list[Blob] | Blob | int]"

        value = Node(children=[[Blob(data=b"\xff"), Blob(data=b"\xfe")], 1, Node(children=[2, Blob(data=b"\xfd")])])
        self.assertEqual(convert(Node, sent(value)), value)

    def test_members_convert_a_shared_field_separately(self):
        class Text(BaseModel):
            data: str

        class Binary(BaseModel):
            key: int
            parts: "list[Node | Blob]"

        class Textual(BaseModel):
            key: str
            parts: "list[Node | Text]"

        class Node(BaseModel):
            children: list[Binary | Textual]

        children = [{"key": "a", "parts": [{"data": "YWJj"}]}, {"key": 1, "parts": [{"data": "YWJj"}]}]
        got = convert(Node, {"children": children})
        self.assertEqual([child.parts for child in got.children], [[Text(data="YWJj")], [Blob(data=b"abc")]])

    def test_deep_tree_of_members_with_the_same_fields(self):
        class Leaf(BaseModel):
            op: Literal["leaf"]
            data: bytes

        class Sign(BaseModel):
            op: Literal["+", "-"]
            operand: "Annotated[Sign | Logic | Leaf, Field(discriminator='op')]"

        class Logic(BaseModel):
            op: Literal["not", "bool"]
            operand: "Annotated[Sign | Logic | Leaf, Field(discriminator='op')]"

        Sign.model_rebuild()
        tree = {"op": "leaf", "data": "/w=="}
        for _ in range(30):  # it would not finish if each level doubled the work
            tree = {"op": "-", "operand": tree}
        got = convert(Sign, tree)
        while isinstance(got, Sign):
            got = got.operand
        self.assertEqual(got.data, b"\xff")

    def test_nested_unknown_fields_rule_out_no_member(self):
        class Meta(BaseModel):
            owner: str

        class File(BaseModel):
            meta: Meta
            data: bytes

        class Folder(BaseModel):
            children: "list[Folder | File]"
            meta: Meta

        meta = {"owner": "a", "x": 1, "y": 2}
        got = convert(Folder, {"meta": meta, "children": [{"meta": meta, "data": "/w=="}]})
        self.assertEqual(got.children[0].data, b"\xff")

    def test_recursive_member_fits_although_another_knows_more_fields(self):
        class Leaf(BaseModel):
            op: Literal["x", "y"]
            data: str
            note: str = ""

        class Node(BaseModel):
            op: Literal["and", "or"]
            data: bytes = b""
            children: "list[Node | Leaf]" = []

        got = convert(Node, {"op": "or", "children": [{"op": "and", "data": "/w==", "note": ""}]})
        self.assertEqual(got.children, [Node(op="and", data=b"\xff")])

    def test_members_that_share_a_field(self):
        class File(BaseModel):
            name: str
            data: bytes

        class Folder(BaseModel):
            name: str
            children: "list[Folder | File]" = []

        value = Folder(name="a", children=[Folder(name="b"), File(name="c", data=b"\xff")])
        self.assertEqual(convert(Folder, sent(value)), value)

    def test_strict_member_takes_a_list_for_its_tuple(self):
        class Ids(BaseModel, strict=True):
            ids: tuple[int, ...]

        class Node(BaseModel, strict=True):
            part: "Ids | Node | None" = None
            note: Any = None

        self.assertEqual(convert(Node, {"part": {"ids": [1]}}).part, Ids(ids=(1,)))
        for note in datetime.date(2020, 2, 24), {1: 2}, (1,):  # JSON would change these
            self.assertEqual(convert(Node, {"note": note}).note, note)

    def test_text_stays_text_beside_a_strict_union(self):
        class Node(BaseModel, strict=True):
            part: "Node | Blob | None" = None
            body: bytes | str
            when: datetime.datetime | str
            extra: Blob | dict[str, int]

        value = {"body": "test", "when": "2020", "extra": {"n": 1}}
        self.assertEqual(convert(Node, value), Node(**value))


@needs_pydantic_2
class PreparationTest(unittest.TestCase):
    def test_bytes_in_a_recursive_set(self):
        class Node(BaseModel, frozen=True):
            key: bytes = b""
            children: "frozenset[Node]" = frozenset()

        self.assertEqual(convert(Node, {"children": [{"key": "/w=="}]}).children, {Node(key=b"\xff")})

    def test_text_stays_text_in_a_union_that_takes_it(self):
        for other, text in (datetime.date, "2020-02-24"), (bytes, "hello"):  # JSON mode would choose the first member
            self.assertEqual(convert(model_of(other | str), {"f": text}).f, text)

    def test_name_does_not_replace_the_alias_beside_it(self):
        model = pydantic.create_model("Model", n=(int, Field(validation_alias="i")))
        self.assertEqual(convert(model, {"n": 1, "i": 2}).n, 2)

    def test_alias_of_one_member_renames_no_field_of_another(self):
        aliased = pydantic.create_model("Aliased", key=(int, ...), n=(int, Field(validation_alias="i")))
        plain = pydantic.create_model("Plain", key=(str, ...), n=(int, 0))
        self.assertEqual(convert(model_of(aliased | plain), {"f": {"key": "a", "n": 1}}).f, plain(key="a", n=1))
