"""Checks the addresses of replicas, and finds those on this machine."""

from __future__ import annotations

import ipaddress
import re

# The schemes that gRPC resolves. It checks the rest of such an address itself.
_SCHEMES = ("dns", "ipv4", "ipv6", "unix", "unix-abstract", "vsock", "xds")
_HOST_AND_PORT = re.compile(r"(\[[^\s\[\]]+\]|[^\s:/?#@\[\]\\]+)(?::(\d{1,5}))?")
_PORT_MAX = 65_535


def refuse_secrets(addresses: list[str]) -> None:
    """Call this before any error names an address. It takes the whole list, since a comma may have split a password."""
    if any(re.search("[@=]", each) and not re.match("(unix|unix-abstract|xds):", each) for each in addresses):
        raise ValueError(
            "an address of a replica has the form host:port, without a user, a password or a query; "
            "the given one is not shown, because it may hold a secret"
        )


def check(address: str, *, port_optional: bool = False) -> None:
    """Raises ValueError for a malformed address. Otherwise the first call would fail as if no server answered."""
    if address.partition(":")[0] in _SCHEMES:
        return
    found = _HOST_AND_PORT.fullmatch(address)
    port = found and found[2]
    if found and (port_optional if port is None else 1 <= int(port) <= _PORT_MAX):
        return
    raise ValueError(
        f"{address!r} is no address of a replica: it must have the form host:port, as 127.0.0.1:7420 or [::1]:7420"
    )


def is_local(target: str) -> bool:
    """Whether an address, or one of several, is on this machine, so that no proxy is used."""
    return any(_are_local(target))


def stays_local(target: str) -> bool:
    """Whether all addresses are on this machine, so that plain text does not leave it."""
    return all(_are_local(target))


def host_of(address: str) -> str:
    """The host in host:port."""
    return re.sub(r":\d*$", "", address).strip("[]")


def name_in(target: str) -> str | None:
    """The host:port of a target whose host is a name for the system's DNS servers."""
    name = re.sub(r"^dns:(///)?", "", target)
    found = _HOST_AND_PORT.fullmatch(name)
    is_name = found and found[1] not in _SCHEMES and not re.fullmatch(r"[\d.]+|\[.*", found[1])
    return name if is_name else None


def _are_local(target: str) -> list[bool]:
    """Tells for each address whether it is on this machine."""
    scheme, _, rest = target.partition(":")
    if scheme in ("unix", "unix-abstract"):
        return [True]
    # dns://server/host:port also names the DNS server to ask.
    addresses = rest.rpartition("/")[2] if scheme == "dns" else rest if scheme in ("ipv4", "ipv6") else target
    return [_is_loopback(host_of(each)) for each in addresses.split(",")]


def _is_loopback(host: str) -> bool:
    try:
        ip = ipaddress.ip_address(host)
    except ValueError:
        return re.fullmatch(r"(.+\.)?localhost\.?|127(\.\d+){1,2}", host, re.IGNORECASE) is not None
    return ip.is_loopback or bool(
        isinstance(ip, ipaddress.IPv6Address) and ip.ipv4_mapped and ip.ipv4_mapped.is_loopback
    )
