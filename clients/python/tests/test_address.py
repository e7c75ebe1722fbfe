import socket

import pytest

from safefile import Client
from safefile.address import is_local
from tests.service import serving

VARIABLES = ("grpc_proxy", "https_proxy", "http_proxy")


@pytest.mark.parametrize(
    "address",
    [
        *("localhost", "localhost:", ":7420", "", "http://localhost:7420", "localhost:7420/path"),
        *("localhost:x", "localhost:0", "localhost:99999", "local host:7420", "localhost:7420\n", "::1", "[::1]"),
    ],
)
def test_a_malformed_address_is_named_at_once(address: str) -> None:
    for given in (address, [address, "127.0.0.1:7420"]):
        with pytest.raises(ValueError, match="is no address of a replica: it must have the form host:port") as raised:
            Client(given)
        assert repr(address) in str(raised.value)


@pytest.mark.parametrize(
    "text", ["https://me:hunter2@localhost:1", "dns:///me:hunter2,x@localhost:1", "localhost:1?token=hunter2"]
)
def test_an_address_that_may_hold_a_secret_is_not_shown(text: str) -> None:
    for given in (text, text.split(",")):
        with pytest.raises(ValueError, match="is not shown") as raised:
            Client(given)
        assert "hunter2" not in str(raised.value)


@pytest.mark.parametrize(
    ("target", "local"),
    [
        *((each, True) for each in ("127.0.0.1:1", "127.9.8.7:1", "127.1:1", "[::1]:1", "[::ffff:127.0.0.1]:1")),
        *((each, True) for each in ("localhost:1", "LOCALHOST.:1", "a.localhost:1", "dns:///localhost:1")),
        *((each, True) for each in ("ipv4:10.0.0.1:1,127.0.0.1:2", "ipv6:[::ffff:127.0.0.1]:1", "unix:/run/socket")),
        *((each, False) for each in ("10.0.0.1:1", "128.0.0.1:1", "[2001:db8::1]:1", "localhost.example:1")),
        *((each, False) for each in ("127.example:1", "ipv4:10.0.0.1:1,10.0.0.2:1", "dns:///files.example:1")),
    ],
)
def test_what_is_on_this_machine_is_known(target: str, local: bool) -> None:
    assert is_local(target) == local


def test_a_proxy_of_the_environment_is_not_asked_for_this_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket() as proxy, serving() as service:
        # This port is bound but refuses connections, so a call through the proxy would fail.
        proxy.bind(("127.0.0.1", 0))
        for name in VARIABLES:
            monkeypatch.setenv(name, f"http://127.0.0.1:{proxy.getsockname()[1]}")
        for name in ("no_proxy", "no_grpc_proxy"):
            monkeypatch.delenv(name, raising=False)
        for address in (service.address, [service.address, service.address]):
            with Client(address) as client:
                assert client.write("a", b"x").request_id != ""
