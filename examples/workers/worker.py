"""A worker that registers the function survey with the node that started it."""

import pathlib
import statistics
import sys

sys.path.append(str(pathlib.Path(__file__).parents[2] / "clients/python"))  # or pip install ./clients/python
import mpreg


@mpreg.function("python", idempotent=True)
def survey(words, longest=3):
    """Says how long the words are, and which are the longest."""
    if not words:
        raise ValueError("no words, nothing to survey")
    return {
        "mean": round(statistics.mean(map(len, words)), 2),
        "median": statistics.median(map(len, words)),
        "longest": sorted(words, key=len, reverse=True)[:longest],
    }


mpreg.serve()
