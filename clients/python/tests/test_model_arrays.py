"""An array that a model writes as its list stays binary. Any other form of it wins."""

import math
import unittest
import warnings
from collections.abc import Iterable
from typing import Annotated, Any
from unittest import mock

from .test_fidelity import PYDANTIC, convert, needs_pydantic_2, numpy, pydantic, sent
from .test_models import in_json, model_of, needs_arrays, received

if PYDANTIC >= (2, 0):
    from pydantic import PlainSerializer

    from .test_models import Arrays, Card, Masked


@needs_pydantic_2
@needs_arrays
class ArrayTest(unittest.TestCase):
    def models(self, serializer):
        """Yields a model for each way to declare a serializer for the field f."""

        class Method(Arrays):
            f: numpy.ndarray

            @pydantic.field_serializer("f", when_used="json")
            def write(self, array):
                return serializer(array)

        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # json_encoders is deprecated

            class Encoders(Arrays):
                model_config = pydantic.ConfigDict(json_encoders={numpy.ndarray: serializer})
                f: numpy.ndarray

        by_mode = PlainSerializer(lambda array, info: serializer(array) if info.mode == "json" else array)
        yield from (Method, Encoders) if PYDANTIC > (2, 0) else (Method,)  # 2.0 lacks json_encoders
        for rule in in_json(serializer), by_mode:
            yield model_of(Annotated[numpy.ndarray, rule], Arrays)

    def test_listed_array_keeps_its_elements(self):
        unbound = model_of(Annotated[numpy.ndarray, in_json(numpy.ndarray.tolist, return_type=Any)], Arrays)
        for model in unbound, *self.models(lambda array: array.tolist()):
            for array in numpy.uint8([[200, 100]]), numpy.float32([0.5, math.nan]), numpy.zeros((0, 2), "i2"):
                with self.subTest(model.__name__, array=array):
                    outer = model_of(dict[str, list[model]])
                    got = convert(outer, received(outer(f={"k": [model(f=array)]}), "cbor")).f["k"][0].f
                    self.assertEqual((got.dtype, got.shape, got.tobytes()), (array.dtype, array.shape, array.tobytes()))

    def test_infinity_is_an_error_in_json(self):
        unbound = model_of(Annotated[numpy.ndarray, in_json(numpy.ndarray.tolist, return_type=Any)], Arrays)
        array = numpy.float32([0.5, -math.inf])
        for model in unbound, model_of(numpy.ndarray, Arrays), *self.models(lambda array: array.tolist()):
            with self.subTest(model.__name__):
                self.assertRaisesRegex(ValueError, "JSON cannot represent -inf", sent, model(f=array))
                self.assertEqual(received(model(f=array), "cbor")["f"].tolist(), [0.5, -math.inf])

    def test_infinity_in_a_computed_list_is_kept(self):
        for model in self.models(lambda array: (2 * array).tolist()):
            self.assertEqual(received(model(f=numpy.array([math.inf])), "cbor"), {"f": [math.inf]})

    def test_elements_are_not_listed(self):
        classes = []
        record = in_json(lambda array: classes.append(type(array.tolist())) or array.tolist())
        model = model_of(list[Annotated[numpy.ndarray, record]], Arrays)
        self.assertEqual(received(model(f=[numpy.uint8([1])]), "cbor")["f"][0].dtype, "uint8")
        self.assertNotIn(list, classes)

    def test_array_is_listed_without_cbor(self):
        for model in self.models(lambda array: array.tolist()):
            with mock.patch("mpreg._arrays.cbor_available", return_value=False):
                self.assertEqual(sent(model(f=numpy.array([0.5]))), {"f": [0.5]})
                self.assertRaisesRegex(ValueError, "represent nan", sent, model(f=numpy.array([0.5, math.nan])))

    def test_union_gets_the_element_type_of_its_member(self):
        small, large = (
            pydantic.create_model("Part", __base__=Arrays, key=(key, ...), f=(numpy.typing.NDArray[dtype], ...))
            for key, dtype in [(int, numpy.float32), (str, numpy.float64)]
        )
        self.assertEqual(convert(model_of(small | large), {"f": {"key": "a", "f": [0.1]}}).f.f.tolist(), [0.1])

    def test_cache_gets_the_elements(self):
        cache = {}
        model = model_of(Annotated[numpy.ndarray, in_json(lambda a: {"data": cache.setdefault(0, a.tolist())})], Arrays)
        self.assertEqual((sent(model(f=numpy.uint8([1]))), cache), ({"f": {"data": [1]}}, {0: [1]}))

    def test_model_is_not_changed(self):
        class Immutable(Arrays):
            def __copy__(self):
                return self

        array = numpy.uint8([1])
        for base in Arrays, Immutable:
            value = model_of(Annotated[numpy.ndarray, in_json(lambda a: a.tolist())], base)(f=array)
            self.assertEqual(sent(value), {"f": [1]})
            self.assertIs(value.f, array)

    def test_serializer_that_only_seems_to_list(self):
        class Meters(numpy.ndarray):
            pass

        def rounded(part):
            return list(map(rounded, part)) if isinstance(part, list) else round(part) if type(part) is float else part

        for serializer, value, want in [
            (lambda a: rounded(a.tolist()), numpy.array([1.25]), [1]),
            (lambda a: a.tolist() or None, numpy.array([]), None),
            (lambda a: a.astype(int).tolist(), numpy.array([True]), [1]),
            (lambda a: "1 m" if isinstance(a, Meters) else a.tolist(), numpy.array([1]).view(Meters), "1 m"),
            (lambda pair: [a.tolist() for a in pair[::-1]], [numpy.array([1]), numpy.array([2])], [[2], [1]]),
        ]:
            with self.subTest(want=want):
                got = sent(model_of(Annotated[Any, in_json(serializer)])(f=value))["f"]
                self.assertEqual(repr(got), repr(want))

    def test_serializer_of_the_whole_model_has_the_last_word(self):
        class Scan(Arrays):
            image: Annotated[numpy.ndarray, in_json(lambda a: a.tolist())]
            number: Masked = "1234"

            @pydantic.model_serializer(mode="wrap")
            def write(self, default):
                fields = default(self)
                del fields["number"]
                return fields | {"number": "hidden"}

        self.assertEqual(sent(Scan(image=numpy.uint8([1]))), {"image": [1], "number": "hidden"})

    def test_iterator_beside_an_array_is_read_once(self):
        listed = Annotated[numpy.ndarray, in_json(lambda a: a.tolist())]
        model = model_of(tuple[listed, Iterable[int]], Arrays)
        self.assertEqual(sent(model(f=(numpy.uint8([1]), iter([2])))), {"f": [[1], [2]]})

    def test_equal_list_is_the_same_form(self):
        for model in self.models(lambda array: [int(n) for n in array]):
            self.assertEqual(received(model(f=numpy.uint8([200])), "cbor")["f"].dtype, "uint8")

    def test_any_other_form_wins(self):
        array = numpy.array([[1.25, 2.5], [3.0, math.nan]])
        for serializer, want in [
            (lambda a: a[0].tolist(), [1.25, 2.5]),
            (lambda a: a.tolist()[:1], [[1.25, 2.5]]),
            (lambda a: numpy.nan_to_num(a).T.tolist(), [[1.25, 3.0], [2.5, 0.0]]),
            (lambda a: numpy.where(numpy.isnan(a), None, a).tolist(), [[1.25, 2.5], [3.0, None]]),
            (lambda a: a.tolist() if a.size < 4 else "large", "large"),
            (lambda a: str(a.tolist()), "[[1.25, 2.5], [3.0, nan]]"),
        ]:
            for model in self.models(serializer):
                with self.subTest(model.__name__, want=want):
                    self.assertEqual(received(model(f=array), "cbor"), {"f": want})

    def test_array_without_a_binary_form_is_listed(self):
        unbound = model_of(Annotated[numpy.ndarray, in_json(numpy.ndarray.tolist, return_type=Any)], Arrays)
        # Older versions cannot read the signature of a built-in method.
        for model in self.models(numpy.ndarray.tolist) if PYDANTIC >= (2, 10) else [unbound]:
            self.assertEqual(sent(model(f=numpy.array(["2020-02-24"], "datetime64[D]"))), {"f": ["2020-02-24"]})
        for model in self.models(lambda array: array.tolist()):
            self.assertEqual(sent(model(f=numpy.array(0.5))), {"f": 0.5})

    def test_mask_applies_beside_a_listed_array(self):
        for serializer in numpy.ndarray.tolist, lambda array: array.tolist():
            model = model_of(tuple[Annotated[numpy.ndarray, in_json(serializer, return_type=Any)], Card], Arrays)
            array, card = received(model(f=(numpy.uint8([200]), Card())), "cbor")["f"]
            self.assertEqual((array.dtype, card), ("uint8", {"number": "****"}))
