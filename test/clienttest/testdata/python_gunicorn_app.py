"""A WSGI application for gunicorn's gevent worker. MPREG_TEST_STARTUP says what it does while it is imported."""

import os

STARTUP = os.environ["MPREG_TEST_STARTUP"].split()
if "patch" in STARTUP:
    from gevent import monkey

    monkey.patch_all()

import asyncio  # noqa: E402

import gevent  # noqa: E402

import mpreg  # noqa: E402


def token():
    assert not gevent_is_serving or gevent.get_hub().main_hub, "the callback could not use the application's sockets"
    return "secret"


gevent_is_serving = False
cluster = mpreg.BlockingCluster(token=token).options(timeout=60)
if "call" in STARTUP:
    assert list(cluster.stream("count", 2)) == [0, 1]


def app(environ, start_response):
    global gevent_is_serving  # noqa: PLW0603
    gevent_is_serving = True
    if environ["PATH_INFO"] == "/upload":
        start_response("200 OK", [])
        try:
            return [str(cluster.call("measure", environ["wsgi.input"])).encode()]
        except mpreg.Error as error:
            return [error.message.encode()]
    met = cluster.call("meet")  # which returns only when all requests have arrived
    size = cluster.call("measure", environ["wsgi.input"])
    total = sum(cluster.stream("count", 200))
    try:
        asyncio.get_running_loop()
        loop = "a running loop"  # with which Django rejects database calls
    except RuntimeError:
        loop = "no loop"
    start_response("200 OK", [])
    return [f"{met} {size} {total} {loop}".encode()]
