"""Compares the CPU time of the Python client and worker with grpcio.

    go build -o /tmp/mpreg ./cmd/mpreg && python bench/python/compare.py /tmp/mpreg

It needs Linux, websockets, numpy, cbor2 and grpcio. Every client and server is a process of its own, and so is the node
between mpreg's client and worker. Contenders take turns within each round; times are medians over the rounds, and a
ratio is the median of the rounds' ratios.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import pathlib
import socket
import statistics
import subprocess
import sys
from typing import IO, Any, cast

ROOT = pathlib.Path(__file__).resolve().parents[2]

HEADER = """\
| Echo | mpreg: client + node + worker, ms | grpcio: client + server, ms | Calls per CPU second, vs grpcio |
|---|--:|--:|--:|"""

# The title, and the payload, number of calls and number of concurrent callers.
ROWS = [
    ("10 MB float32 array", "array 8 1"),
    ("Small, 1 caller", "small 800 1"),
    ("Small, 16 callers", "small 1600 16"),
]


class Contender:
    """A client process and its server."""

    def __init__(self, stack: contextlib.ExitStack, node: str | None) -> None:
        self._stack = stack
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = probe.getsockname()[1]
        library, address = ("mpreg", f"ws://127.0.0.1:{port}") if node else ("grpc", f"127.0.0.1:{port}")
        script = [sys.executable, "-B", str(ROOT / "bench/python/contenders.py"), library]
        env = {"PYTHONPATH": str(ROOT / "clients/python"), "OPENBLAS_NUM_THREADS": "1"}
        if node:
            process = self._start(
                [node, "serve"], {"MPREG_PORT": str(port)}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
            )
            env["NODE_PID"] = str(process.pid)
        self._start([*script, "server", address], env)
        self._client = self._start([*script, "client", address], env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def _start(self, command: list[str], env: dict[str, str], **streams: Any) -> subprocess.Popen[str]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("MPREG_")}
        process = self._stack.enter_context(subprocess.Popen(command, env={**inherited, **env}, text=True, **streams))
        self._stack.callback(process.kill)
        return process

    def measure(self, task: str) -> list[float]:
        """Returns the milliseconds of CPU per call of the client, the node if there is one, and the server."""
        print(task, file=self._client.stdin, flush=True)
        line = cast("IO[str]", self._client.stdout).readline()
        return [1000 * float(seconds) for seconds in line.split()]


def summary(rounds: list[list[float]]) -> str:
    return " + ".join(f"{statistics.median(side):.3g}" for side in zip(*rounds, strict=True))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("node", help="the mpreg command")
    parser.add_argument("--rounds", type=int, default=7)
    args = parser.parse_args()
    with contextlib.ExitStack() as stack:
        mpreg = Contender(stack, args.node)
        grpcio = Contender(stack, None)
        print(HEADER)
        for title, task in ROWS:
            ours, theirs = [], []
            for _ in range(args.rounds):
                ours.append(mpreg.measure(task))
                theirs.append(grpcio.measure(task))
            ratio = statistics.median(sum(b) / sum(a) for a, b in zip(ours, theirs, strict=True))
            print(f"| {title} | {summary(ours)} | {summary(theirs)} | {ratio:.2f} |", flush=True)


if __name__ == "__main__":
    main()
