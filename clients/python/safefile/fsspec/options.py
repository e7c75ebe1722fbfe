"""The options that fsspec hands on from its callers. Each is honoured or refused, unless it only tunes speed."""

from __future__ import annotations

import re
import sys
from typing import Any

from safefile.errors import SafefileError
from safefile.keywords import check_keywords
from safefile.options import CallOptions, ChangeOptions
from safefile.tree_transaction import Condition

Options = dict[str, Any]

# fsspec and its users hand these to every file system. Nothing is cached here, so they have no effect.
_CACHE = ("use_listings_cache", "listings_expiry_time", "max_paths")
# zarr gives these to every file system. It runs a blocking one in threads, and a write makes its directories anyway.
_OF_FSSPEC = ("asynchronous", "loop", "auto_mkdir")
# Callers spell their hints in many ways, so a name counts by its subject. No option of the client has such a name.
_TUNING = re.compile(r"cach(e|ing)|buffer|prefetch|read_?ahead|concurren|(block|batch|chunk)_?size|^(refresh|size)$")
_OF_FILES = ("etag", "if_revision", "update_time")


def for_client(options: Options) -> Options:
    if options.get("anon"):
        # Where botocore is installed, pandas answers a PermissionError by trying again with this option.
        first = sys.exception()
        if isinstance(first, SafefileError) and isinstance(first, PermissionError):
            raise first
        raise ValueError("Safefile has no anon=True. To send no credentials, give an address and none of them.")
    return {name: value for name, value in options.items() if name not in (*_CACHE, *_OF_FSSPEC, "anon")}


def without_tuning(options: Options) -> Options:
    return {name: value for name, value in options.items() if not _TUNING.search(name)}


def for_listing(options: Options) -> Options:
    """`get`, `cp` and `cat` hand all their options to the listing, too. The call for each file refuses wrong ones."""
    return {name: value for name, value in options.items() if name in CallOptions.__annotations__}


def for_change(call: str, options: Options, is_in_transaction: bool) -> Options:
    options = without_tuning(options)
    if is_in_transaction:
        check_keywords(f"{call} in a transaction", options, Condition.__annotations__)
    else:
        check_keywords(call, options, ChangeOptions.__annotations__)
    return options


def for_target(options: Options) -> Options:
    """In fsspec a condition is about the path that is written. The client's `copy` and `move` mean the source."""
    return {f"target_{name}" if name in Condition.__annotations__ else name: value for name, value in options.items()}


def for_directory(options: Options) -> Options:
    """Of the options for a tree, all but those that are about its files."""
    return {name: value for name, value in options.items() if name not in _OF_FILES}


def creates(mode: str) -> bool:
    """For the `mode` of `put` and `pipe`."""
    if mode not in ("overwrite", "create"):
        raise ValueError(f"mode is 'overwrite' or 'create', not {mode!r}. Nothing was changed.")
    return mode == "create"
