"""Which service a client calls, and as whom."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence

from safefile.access import Access
from safefile.token_command import TokenCommand


class Identity:
    """A lock can fence the changes of another client only if the service takes both for the same caller."""

    def __init__(self, address: str | Sequence[str], access: Access) -> None:
        given = [address] if isinstance(address, str) else address
        listed = (each for text in given for each in re.sub(r"^(dns|ipv4|ipv6):/*", "", text).split(","))
        self._addresses = {re.sub(r"^localhost:", "127.0.0.1:", each) for each in listed}
        certificate = access.certificate and os.path.abspath(access.certificate)
        token = access.token.command if isinstance(access.token, TokenCommand) else access.token
        self._credentials = (access.credentials, certificate, token)

    def matches(self, other: Identity) -> bool:
        return self._credentials == other._credentials and not self._addresses.isdisjoint(other._addresses)
