"""The client under gevent, zarr, xarray and dask. They are in requirements-hosts.txt, so this runs only when named."""

from collections.abc import Callable
from importlib import import_module

import pytest

from safefile import Client, SafefileError
from tests.conftest import Replica
from tests.program import run_program


def test_waiting_greenlets_do_not_hold_up_the_holder(replica: Replica, folder: str) -> None:
    program = """
        from gevent import monkey; monkey.patch_all()
        import gevent, safefile

        def count():
            with client.locks.hold(folder):
                client.update(folder, lambda old: old + b"x")

        def watch():
            with safefile.Client(address) as own, own.changes(f"{folder}-end") as changes:
                watching.append(own)
                next(changes)

        with safefile.Client(address) as client:
            watching = []
            watchers = [gevent.spawn(watch) for _ in range(15)]
            with client.locks.hold(folder):
                waiters = [gevent.spawn(count) for _ in range(30)]
                while next(client.locks.list(folder)).lock.waiters < 30 or len(watching) < 15:
                    gevent.sleep(0.1)
                client.upload(folder, iter([b"x"]))
                client.change_tree(safefile.TreeTransaction().write(folder, b""))
            gevent.joinall(waiters, raise_error=True)
            assert len(client.read(folder)[0]) == 30
            client.write(f"{folder}-end", "")
            gevent.joinall(watchers, raise_error=True)
    """
    run_program(program, replica, folder)


@pytest.mark.parametrize("early", [False, True])
def test_a_preloaded_worker_of_gunicorn(replica: Replica, folder: str, early: bool) -> None:
    program = f"""
        from gevent import monkey
        if {early}:
            monkey.patch_all()
        import gevent, safefile

        def work():
            monkey.patch_all()
            updates = [gevent.spawn(client.update, folder, lambda old: old + b"x") for _ in range(5)]
            gevent.joinall(updates, raise_error=True)

        # Python 3.11 reports a KeyError when a thread that is a greenlet ends in a forked child.
        gevent.hub.Hub.NOT_ERROR += (KeyError,)
        client = safefile.Client(address)
        client.write(folder, "")
        client.read(folder)
        forked(work)
        assert client.read(folder)[0] == b"xxxxx"
    """
    run_program(program, replica, folder)


def test_zarr_xarray_and_dask_work_and_are_fenced(real: Client, replica: Replica, folder: str) -> None:
    zarr, xarray, frames, arrays = map(import_module, ("zarr", "xarray", "dask.dataframe", "dask.array"))
    url, given = f"safefile://{folder}", {"storage_options": {"address": replica.address}}
    frame = frames.from_dict({"n": [1, 2, 3, 4]}, npartitions=2)
    heat = xarray.Dataset({"heat": ("x", arrays.ones(4, chunks=2))})

    def fill() -> None:
        # zarr deletes a chunk that holds only zeros.
        zarr.create_array(f"{url}/z", shape=(4,), chunks=(2,), dtype="i4", overwrite=True, **given)[:] = [0, 0, 2, 3]

    changes: list[Callable[[], object]] = [
        fill,
        lambda: heat.to_zarr(f"{url}/x", mode="w", consolidated=False, **given),
        lambda: frame.to_parquet(f"{url}/p", **given),
        lambda: frame.to_csv(f"{url}/c/*.csv", **given),
    ]
    for change in changes:
        change()
    with real.locks.hold(folder, subtree=True, ttl=300) as held:
        for change in changes:
            change()
        real.locks.break_(held.lock_id, "a test")
        for change in changes:
            with pytest.raises(SafefileError, match="has ended"):
                change()
    assert zarr.open_array(f"{url}/z", **given)[:].sum() == 5
    assert xarray.open_zarr(f"{url}/x", consolidated=False, **given).equals(heat)
    assert frames.read_parquet(f"{url}/p", **given).n.sum().compute() == 10
    assert frames.read_csv(f"{url}/c/*.csv", **given).n.sum().compute() == 10
