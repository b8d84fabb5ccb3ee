"""Calls a node with the models that datamodel-codegen generates into models.py."""

import sys

from models import Growth, Order, OrderInput, Shortage

import mpreg


@mpreg.declare("place")
def place(order: OrderInput | Order) -> Order:
    raise NotImplementedError


cluster = mpreg.BlockingCluster(sys.argv[1])
order = cluster.call(place, OrderInput(id=7, within="2s", receipt=b"test", next=OrderInput(id=8)))
order.lines = [Growth(rate=0.5, years=2)]
order = cluster.call(place, order)
print(type(order).__name__, order.id, order.within, order.receipt, order.next.id, order.lines[0].rate, order.due.year)

print(cluster.call("same", OrderInput(id=1)), cluster.options(codec="cbor").call(place, order).receipt)

try:
    cluster.call("reserve")
except mpreg.Error as error:
    print(error.details["error_name"], Shortage.model_validate(error.details["data"]).left)
