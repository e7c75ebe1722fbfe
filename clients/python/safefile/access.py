"""How a client proves who it is, and how it knows the server."""

from __future__ import annotations

import dataclasses
import os
import ssl
from collections.abc import Callable
from pathlib import Path

import grpc

from safefile.errors import SafefileError
from safefile.token_command import TokenCommand

File = str | os.PathLike[str]
Token = str | Callable[[], str]


@dataclasses.dataclass(frozen=True)
class Access:
    """The options of a client about certificates and tokens."""

    credentials: grpc.ChannelCredentials | None = None
    ca: File | None = None
    certificate: File | None = None
    key: File | None = None
    server_name: str | None = None
    token: Token | None = None

    def __post_init__(self) -> None:
        if self.credentials is not None and self.files:
            raise ValueError("give credentials, or the files ca, certificate and key, not both")
        if (self.certificate is None) != (self.key is None):
            raise ValueError("a certificate needs its key, and a key its certificate")
        if isinstance(self.token, str) and not _is_token(self.token):
            raise ValueError(_UNFIT)

    @property
    def files(self) -> tuple[File, ...]:
        return tuple(file for file in (self.ca, self.certificate, self.key) if file is not None)

    @property
    def is_encrypted(self) -> bool:
        return self.credentials is not None or bool(self.files) or self.server_name is not None

    @property
    def renews_token(self) -> bool:
        """Whether another token can be had when the service refused one."""
        return callable(self.token)

    def refused(self, since: float) -> None:
        """Notes that the service has refused a token that was in use at the monotonic time `since`, or later."""
        if isinstance(self.token, TokenCommand):
            self.token.forget(since)

    def read(self) -> grpc.ChannelCredentials:
        """Makes credentials of the files as they are. Raises ValueError when they cannot be used."""
        try:
            context = ssl.create_default_context(cafile=self.ca)
            if self.certificate is not None:
                # An empty password, so that Python does not ask for one on the terminal.
                context.load_cert_chain(self.certificate, self.key, password="")
            ca, key, certificate = (
                None if file is None else Path(file).read_bytes() for file in (self.ca, self.key, self.certificate)
            )
        except OSError as error:
            names = ", ".join(map(str, self.files))
            raise ValueError(f"{names} cannot be used for TLS: {error}") from error
        return grpc.ssl_channel_credentials(ca, key, certificate)

    def headers(self) -> tuple[tuple[str, str], ...]:
        """The header with the token. Asks for one if it is given by a function."""
        if self.token is None:
            return ()
        try:
            token = self.token if isinstance(self.token, str) else self.token()
            if not _is_token(token):
                raise ValueError(_UNFIT)
        except Exception as error:
            message = f"No token for the call: {error}"
            raise SafefileError(grpc.StatusCode.UNAUTHENTICATED, message) from error
        return (("authorization", f"Bearer {token}"),)


_UNFIT = "the token is empty, or has a character that is not visible ASCII"


def _is_token(token: str) -> bool:
    return bool(token) and all("!" <= letter <= "~" for letter in token)
