"""Makes a source that can be read only once fit for several attempts."""

from __future__ import annotations

from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable

from safefile.aio.connection import wait
from safefile.errors import SafefileError
from safefile.replay_window import PROBE_PAUSE_SECONDS, ReplayWindow


class Replay:
    """Yields the kept chunks again, and then reads on."""

    def __init__(
        self, fresh: AsyncIterator[bytes], window: ReplayWindow, probe: Callable[[], Awaitable[object]]
    ) -> None:
        """`probe` asks the service how much is durable, and raises its answer."""
        self._fresh = fresh
        self._window = window
        self._probe = probe

    async def chunks(self, has_ended: Callable[[], bool]) -> AsyncGenerator[bytes, None]:
        """Begins at the start of the window. Stops early when the attempt's stream has ended."""
        for kept in self._window.chunks:
            yield kept
        while not has_ended():
            if self._window.needs_probe:
                await self._confirm()
                continue
            self._window.source_failed = True
            chunk = await anext(self._fresh, None)
            self._window.source_failed = False
            if chunk is None:
                return
            self._window.add(chunk)
            yield chunk

    async def _confirm(self) -> None:
        try:
            await self._probe()
        except SafefileError as answer:
            self._window.probed(answer)
        else:
            self._window.probed(None)
        if self._window.needs_probe:
            await wait(PROBE_PAUSE_SECONDS)
