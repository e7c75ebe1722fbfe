"""The replicas of a client: the addresses of its list, or all IP addresses of its one name."""

from __future__ import annotations

import contextlib
import dataclasses
import ipaddress
import os
import random
import socket
import threading
from collections.abc import Mapping, Sequence
from typing import Any

import grpc

from safefile.access import Access
from safefile.address import host_of, name_in, stays_local
from safefile.settings import Settings, channel_options, look_up, server_name_of, target_of

# After this time gRPC gets the name, and reports why its lookup fails.
_FIRST_LOOKUP_SECONDS_MAX = 5.0
# After this time a failover uses the addresses that it knows, so that it works while DNS does not.
_LOOKUP_SECONDS_MAX = 0.25


@dataclasses.dataclass(frozen=True)
class Endpoint:
    """The arguments of a gRPC channel."""

    target: str
    credentials: grpc.ChannelCredentials | None
    options: Sequence[tuple[str, Any]]


class Replicas:
    """Knows the replicas, and the order in which to try them."""

    def __init__(self, address: str | Sequence[str], access: Access, settings: Settings) -> None:
        self._target = target_of(address, encrypted=access.credentials is not None)
        own = channel_options(settings.retry, self._target, server_name_of(address, access, self._target))
        self._options: dict[str, Any] = dict([*own, *settings.channel_options])
        self._name = name_in(self._target)
        self._listed = [] if isinstance(address, str) or not any(map(name_in, address)) else list(address)
        """A list that has names, in the order of the IP addresses in the target."""
        self._must_stay_local = access.token is not None and not access.is_encrypted
        self.known = list(dict.fromkeys(_addresses_in(self._target)))
        """The IP addresses with their ports."""
        if any(_is_proxied(host_of(each), self._options) for each in ([self._name] if self._name else self.known)):
            self._name, self.known, self._listed = None, [], []
        self.may_be_several = self._name is not None or bool(self._listed) or len(self.known) > 1
        self._lookup: threading.Thread | None = None
        self._seed = os.urandom(8).hex()

    def ordered(self, preferred: str | None, failed: Sequence[str]) -> list[str]:
        """Looks the names up again, which blocks. The replicas in `failed` come last, in that order."""
        if self._name is not None or self._listed:
            if self._lookup is None or not self._lookup.is_alive():
                self._lookup = threading.Thread(target=self._refresh, name="safefile-lookup", daemon=True)
                self._lookup.start()
            self._lookup.join(_LOOKUP_SECONDS_MAX if self.known else _FIRST_LOOKUP_SECONDS_MAX)
        found = self.known if self._name is None else self._shuffled(self.known)
        return sorted(found, key=lambda each: (each != preferred, failed.index(each) if each in failed else -1))

    def _shuffled(self, found: Sequence[str]) -> list[str]:
        """Spreads the clients of one name over its addresses, also the copies of a client in forked processes.

        A client has the same order after each lookup. The family of the first address stays in front, because the
        system may know that the other one has no route.
        """

        def key(address: str) -> tuple[bool, float]:
            is_other_family = address.startswith("[") != found[0].startswith("[")
            return is_other_family, random.Random(f"{self._seed} {os.getpid()} {address}").random()

        return sorted(found, key=key)

    def endpoint(self, addresses: Sequence[str], credentials: grpc.ChannelCredentials | None) -> Endpoint:
        """For the first of these replicas that accepts. Without any, gRPC resolves the client's address itself."""
        if not addresses:
            return Endpoint(self._target, credentials, list(self._options.items()))
        target = target_of(addresses)
        if len(addresses) == 1:
            target = f"{'ipv6' if target.startswith('[') else 'ipv4'}:{target}"
        # gRPC compares the server's certificate with the authority.
        authority = {"grpc.default_authority": self._name} if self._name else {}
        return Endpoint(target, credentials, list({**authority, **self._options, "grpc.enable_http_proxy": 0}.items()))

    def _refresh(self) -> None:
        if self._name is not None:
            self._refresh_name(self._name)
            return
        found = _addresses_in(self._target)
        for index, each in enumerate(self._listed):
            # A name that cannot be found keeps its last address.
            with contextlib.suppress(OSError, UnicodeError):
                ip, port = look_up(each)
                address = f"[{ip}]:{port}" if ip.version == 6 else f"{ip}:{port}"
                if stays_local(address) or not self._must_stay_local:
                    found[index] = address
                    self._target = target_of(found)
                    self.known = list(dict.fromkeys(_addresses_in(self._target)))

    def _refresh_name(self, name: str) -> None:
        with contextlib.suppress(OSError, UnicodeError):
            port = name.partition(":")[2] or "443"
            found = socket.getaddrinfo(host_of(name), int(port), type=socket.SOCK_STREAM)
            hosts = dict.fromkeys(str(each[4][0]) for each in found)
            self.known = [f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for host in hosts]


def _addresses_in(target: str) -> list[str]:
    scheme, _, listed = target.partition(":")
    return listed.lstrip("/").split(",") if scheme in ("ipv4", "ipv6") else []


def _is_proxied(host: str, options: Mapping[str, Any]) -> bool:
    """Whether gRPC reaches the host through an HTTP proxy."""
    proxy = options.get("grpc.http_proxy", _first_variable("grpc_proxy", "https_proxy", "http_proxy"))
    if not proxy or not options.get("grpc.enable_http_proxy", 1):
        return False
    exempt = _first_variable("no_grpc_proxy", "no_proxy").replace(",", " ").split()
    return not any(_matches(host, entry) for entry in exempt)


def _first_variable(*names: str) -> str:
    return next((os.environ[name] for name in names if name in os.environ), "")


def _matches(host: str, entry: str) -> bool:
    try:
        return ipaddress.ip_address(host) in ipaddress.ip_network(entry, strict=False)
    except ValueError:
        return host.lower().endswith(entry.lower())
