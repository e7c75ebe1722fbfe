"""The health of a replica, by the standard service grpc.health.v1."""

from __future__ import annotations

import dataclasses
from typing import Any

from google.protobuf.wrappers_pb2 import Int32Value, StringValue

CHECK_METHOD = "/grpc.health.v1.Health/Check"
# In the order of the fields of `Health`.
HEALTH_NAMES = ("", "safefile.changes", "safefile.store", "safefile.publication")
_SERVING = 1


@dataclasses.dataclass(frozen=True)
class Health:
    """What a replica can do. A field is None when the health service does not know its name."""

    serving: bool | None
    takes_changes: bool | None
    store_reads: bool | None
    published: bool | None


def check_method(channel: Any) -> Any:
    """The method `Check`, which takes a name and returns a status.

    Its messages have the wire format of these wrappers. Generated ones would collide with grpcio-health-checking.
    """
    return channel.unary_unary(CHECK_METHOD, StringValue.SerializeToString, Int32Value.FromString)


def is_serving(answer: Int32Value) -> bool:
    return answer.value == _SERVING
