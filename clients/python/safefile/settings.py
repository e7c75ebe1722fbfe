"""Defaults of a client, and its gRPC settings."""

from __future__ import annotations

import dataclasses
import ipaddress
import socket
from collections.abc import Sequence
from typing import Any

from safefile.access import Access
from safefile.address import check, host_of, is_local, refuse_secrets, stays_local
from safefile.retry import RetryPolicy

# A page of 1,000 long paths fits. A larger message does not come from this service.
_MESSAGE_BYTES_MAX = 16 * 1024 * 1024
# How many bytes of a stream the server may send ahead of the reader.
_RECEIVE_BYTES = 4 * 1024 * 1024
# A dead connection is noticed after the sum of both times, even by a stream on which the client only listens.
_KEEPALIVE_MS = 30_000
_KEEPALIVE_ANSWER_MS_MAX = 15_000

PAGE_SIZE = 1_000
# The default limit for what `read` takes into memory.
WHOLE_BYTES_MAX = 64 * 1024 * 1024


@dataclasses.dataclass(frozen=True)
class Settings:
    """The defaults of a client's calls. Times in seconds."""

    volume: str = ""
    timeout: float = 30.0
    idle_timeout: float = 60.0
    retry: RetryPolicy = dataclasses.field(default_factory=RetryPolicy)
    interceptors: Sequence[Any] = ()
    channel_options: Sequence[tuple[str, Any]] = ()


def target_of(address: str | Sequence[str], *, encrypted: bool = False) -> str:
    """One or several addresses as a target for gRPC, which uses the first that answers.

    Host names are looked up here if there are several addresses, because gRPC takes more than one only as IP addresses.
    A malformed address raises ValueError. With TLS a single address may lack its port, since there is a default port.
    """
    addresses = [address] if isinstance(address, str) else list(address)
    refuse_secrets(addresses)
    for each in addresses:
        check(each, port_optional=encrypted and len(addresses) == 1)
    if len(addresses) == 1:
        return addresses[0]
    if not addresses:
        raise ValueError("a client needs at least one address")
    found = [look_up(each) for each in addresses]
    if all(ip.version == 4 for ip, _ in found):
        return "ipv4:" + ",".join(f"{ip}:{port}" for ip, port in found)
    return "ipv6:" + ",".join(f"[{'::ffff:' if ip.version == 4 else ''}{ip}]:{port}" for ip, port in found)


def server_name_of(address: str | Sequence[str], access: Access, target: str) -> str | None:
    """The name to expect in the server's certificate. None when that is the host in `target`.

    gRPC would compare the certificate with the whole list of addresses, which no certificate has. Raises ValueError
    when a token would leave this machine as plain text.
    """
    if access.token is not None and not access.is_encrypted and not stays_local(target):
        raise ValueError(f"a token would travel to {target} as plain text, so nothing was sent: give ca or server_name")
    if access.server_name is not None or isinstance(address, str) or len(address) == 1:
        return access.server_name
    return host_of(address[0]) if access.is_encrypted else None


def channel_options(retry: RetryPolicy, target: str, server_name: str | None = None) -> list[tuple[str, int | str]]:
    """The options of the gRPC channel. Short reconnect pauses let a client find a restarted server soon."""
    return [
        ("grpc.max_receive_message_length", _MESSAGE_BYTES_MAX),
        ("grpc.http2.lookahead_bytes", _RECEIVE_BYTES),
        # Automatic windows would grow beyond that and hold more of a download in memory.
        ("grpc.http2.bdp_probe", 0),
        ("grpc.keepalive_time_ms", _KEEPALIVE_MS),
        ("grpc.keepalive_timeout_ms", _KEEPALIVE_ANSWER_MS_MAX),
        # Any number of keepalive pings: a watch may send no data for hours.
        ("grpc.http2.max_pings_without_data", 0),
        ("grpc.initial_reconnect_backoff_ms", int(retry.backoff_min * 1000)),
        ("grpc.max_reconnect_backoff_ms", int(max(retry.backoff_min, retry.backoff_max) * 1000)),
        # Repeats are made in Retry, which knows request ids and outcomes.
        ("grpc.enable_retries", 0),
        # No other client shares the connection, so closing this client closes it.
        ("grpc.use_local_subchannel_pool", 1),
        # Otherwise gRPC would connect through grpc_proxy, https_proxy or http_proxy, and reach the proxy's loopback.
        *([("grpc.enable_http_proxy", 0)] if is_local(target) else []),
        *(
            []
            if server_name is None
            else [("grpc.ssl_target_name_override", server_name), ("grpc.default_authority", server_name)]
        ),
    ]


def look_up(address: str) -> tuple[ipaddress.IPv4Address | ipaddress.IPv6Address, int]:
    host, colon, port = address.rpartition(":")
    if not colon or not port.isdigit():
        raise ValueError(f"an address has the form host:port, not {address!r}")
    host = host.removeprefix("[").removesuffix("]")
    try:
        return ipaddress.ip_address(host), int(port)
    except ValueError:
        number = socket.getaddrinfo(host, int(port), type=socket.SOCK_STREAM)[0][4][0]
        return ipaddress.ip_address(number), int(port)
