"""The methods that generated stubs get from a client's channel."""

from __future__ import annotations

import dataclasses
from typing import Any


@dataclasses.dataclass(frozen=True)
class Method:
    """An RPC, independent of the gRPC channel on which it is called."""

    kind: str
    name: str
    arguments: tuple[Any, ...]
    keywords: dict[str, Any]

    def on(self, channel: Any) -> Any:
        return getattr(channel, self.kind)(self.name, *self.arguments, **self.keywords)


class Methods:
    """The part of a channel that is the same in grpc and grpc.aio."""

    def _callable(self, method: Method) -> Any:
        raise NotImplementedError

    def unary_unary(self, method: str, *arguments: Any, **keywords: Any) -> Any:
        return self._callable(Method("unary_unary", method, arguments, keywords))

    def unary_stream(self, method: str, *arguments: Any, **keywords: Any) -> Any:
        return self._callable(Method("unary_stream", method, arguments, keywords))

    def stream_unary(self, method: str, *arguments: Any, **keywords: Any) -> Any:
        return self._callable(Method("stream_unary", method, arguments, keywords))

    def stream_stream(self, method: str, *arguments: Any, **keywords: Any) -> Any:
        return self._callable(Method("stream_stream", method, arguments, keywords))
