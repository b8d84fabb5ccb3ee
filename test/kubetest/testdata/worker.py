"""A worker whose functions take some time, so that a restart finds calls running. None may be retried."""

import asyncio

import mpreg


@mpreg.function(name="orders.Invoice")
async def invoice(order: int) -> str:
    await asyncio.sleep(0.02)
    return f"invoice {order}"


@mpreg.function(name="orders.Report", max_concurrent=100)
async def report() -> str:
    await asyncio.sleep(1)
    return "report"


mpreg.serve()
