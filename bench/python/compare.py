"""Compares the CPU time of the Python client and worker with grpcio and with a released client.

    go build -o /tmp/mpreg ./cmd/mpreg && python bench/python/compare.py /tmp/mpreg

It needs numpy, cbor2, grpcio and the git history. Every client and server is a process of its own. Contenders take
turns within each round; times are medians over the rounds, and a ratio is the median of the rounds' ratios. The node's
CPU time is not included.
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
import tempfile
from typing import IO, Any, cast

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASE = "fee978a"

# The title, the baseline, and the function, payload, number of calls and number of concurrent callers.
ROWS = [
    ("10 MB float32 array", "grpc", "sync array 8 1"),
    ("small, sync function, 1 caller", RELEASE, "sync small 800 1"),
    ("small, async function, 1 caller", RELEASE, "async small 800 1"),
    ("small, sync function, 16 callers", RELEASE, "sync small 1600 16"),
    ("small, async function, 16 callers", RELEASE, "async small 1600 16"),
]


class Contender:
    """A client process and its server."""

    def __init__(self, stack: contextlib.ExitStack, node: str | None, python: str, path: str) -> None:
        self._stack = stack
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = probe.getsockname()[1]
        library, address = ("mpreg", f"ws://127.0.0.1:{port}") if node else ("grpc", f"127.0.0.1:{port}")
        if node:
            self._start(
                [node, "serve"], {"MPREG_PORT": str(port)}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
            )
        script = [python, "-B", str(ROOT / "bench/python/contenders.py"), library]
        env = {"PYTHONPATH": path, "OPENBLAS_NUM_THREADS": "1"}
        self._start([*script, "server", address], env)
        self._client = self._start([*script, "client", address], env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def _start(self, command: list[str], env: dict[str, str], **streams: Any) -> subprocess.Popen[str]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("MPREG_")}
        process = self._stack.enter_context(subprocess.Popen(command, env={**inherited, **env}, text=True, **streams))
        self._stack.callback(process.kill)
        return process

    def measure(self, task: str) -> tuple[float, float]:
        """Returns the client's and the server's milliseconds of CPU per call."""
        print(task, file=self._client.stdin, flush=True)
        client, server = cast("IO[str]", self._client.stdout).readline().split()
        return 1000 * float(client), 1000 * float(server)


def summary(rounds: list[tuple[float, float]]) -> str:
    return " + ".join(f"{statistics.median(side):.3g}" for side in zip(*rounds, strict=True))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("node", help="the mpreg command")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--grpc-python", default=sys.executable, help="a Python with grpcio, if this one lacks it")
    args = parser.parse_args()
    with contextlib.ExitStack() as stack:
        released = stack.enter_context(tempfile.TemporaryDirectory())
        source = subprocess.check_output(["git", "show", f"{RELEASE}:clients/python/mpreg.py"], cwd=ROOT)
        pathlib.Path(released, "mpreg.py").write_bytes(source)
        current = Contender(stack, args.node, sys.executable, str(ROOT / "clients/python"))
        baselines = {
            "grpc": Contender(stack, None, args.grpc_python, ""),
            RELEASE: Contender(stack, args.node, sys.executable, released),
        }
        print("| Echo | mpreg, client + worker (ms) | Baseline | Its client + server (ms) | Ratio |")
        print("|---|---|---|---|---|")
        for title, baseline, task in ROWS:
            ours, theirs = [], []
            for _ in range(args.rounds):
                ours.append(current.measure(task))
                theirs.append(baselines[baseline].measure(task))
            ratio = statistics.median(sum(a) / sum(b) for a, b in zip(ours, theirs, strict=True))
            print(f"| {title} | {summary(ours)} | {baseline} | {summary(theirs)} | {ratio:.2f} |", flush=True)


if __name__ == "__main__":
    main()
