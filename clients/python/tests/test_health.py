"""Health and incidents."""

from typing import Any

import grpc
import pytest

from safefile import Client, Health, Incident, SafefileError
from safefile.v1.recovery_service_pb2 import ListIncidentsRequest, ListIncidentsResponse
from tests.service import serving


def handler(service: str, method: str, answer: Any) -> Any:
    return grpc.method_handlers_generic_handler(service, {method: grpc.unary_unary_rpc_method_handler(answer)})


def test_a_replica_is_serving_and_refuses_an_unknown_incident(real: Client) -> None:
    assert real.health().serving is True
    with pytest.raises(SafefileError) as raised:
        real.close_incident("none")
    assert raised.value.reason is not None


def test_an_unknown_name_is_unset() -> None:
    def check(request: bytes, context: Any) -> bytes:
        if request.endswith(b"safefile.store"):
            context.abort(grpc.StatusCode.NOT_FOUND, "unknown")
        return b"\x08\x02" if request.endswith(b"safefile.changes") else b"\x08\x01"

    with serving(handlers=[handler("grpc.health.v1.Health", "Check", check)]) as a, Client(a.address) as client:
        assert client.health() == Health(serving=True, takes_changes=False, store_reads=None, published=True)


def test_incidents_come_from_all_pages() -> None:
    def page(data: bytes, _: object) -> bytes:
        token = ListIncidentsRequest.FromString(data).page_token
        found = [Incident(incident_id=token or "1")]
        return ListIncidentsResponse(incidents=found, next_page_token="" if token else "2").SerializeToString()

    listing = handler("safefile.v1.RecoveryService", "ListIncidents", page)
    with serving(handlers=[listing]) as a, Client(a.address) as client:
        assert [each.incident_id for each in client.incidents()] == ["1", "2"]
