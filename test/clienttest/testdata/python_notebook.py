"""Runs notebook cells in a Jupyter kernel, and prints what callers see of the kernel's function."""

import time

from jupyter_client.manager import start_new_kernel

import mpreg

cluster = mpreg.BlockingCluster().options(wait=True, timeout=60)
kernel, notebook = start_new_kernel(startup_timeout=60)


def finish(cell):
    while (reply := notebook.get_shell_msg(timeout=60))["parent_header"]["msg_id"] != cell:
        pass
    assert reply["content"]["status"] == "ok", reply["content"]


def run(code):
    finish(notebook.execute(code))


def define(version):
    run(f"@mpreg.function\ndef score():\n    '{version}'\n    return '{version}'")


def report(version):
    while cluster.call("score") and cluster.call("mpreg.describe", "score")[0]["doc"] != version:
        time.sleep(0.01)
    print(cluster.call("score"))


try:
    run("import asyncio, mpreg")
    run("assert mpreg.BlockingCluster().call('echo', 1) == await mpreg.Cluster().call('echo', 1) == 1")
    define("first")
    define("second")
    run("worker = mpreg.Worker()\nserving = asyncio.create_task(worker.serve())")
    report("second")
    define("third")
    report("third")
    run("await worker.leave()")

    define("fourth")
    serving = notebook.execute("mpreg.serve()")
    report("fourth")
    kernel.interrupt_kernel()
    finish(serving)
    print(cluster.call("mpreg.providers", "score") or "left")
finally:
    notebook.stop_channels()
    kernel.shutdown_kernel(now=True)
