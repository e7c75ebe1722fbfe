"""Where the service is and who the caller is, by the rules of the command `safefile`."""

from __future__ import annotations

import dataclasses
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from safefile.access import Token
from safefile.profiles import Profile, Profiles, text_in
from safefile.token_command import TokenCommand

_ADDRESS = "127.0.0.1:7420"
# These schemes of gRPC have commas of their own.
_SCHEME = re.compile(r"(unix|unix-abstract|ipv4|ipv6|dns|xds):")
_VARIABLES = ("SAFEFILE_ADDRESS", "SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE")
# A certificate keeps its own key, and a token excludes another one.
_GROUPS = (("addresses",), ("serverName",), ("ca",), ("certificate", "key"), ("tokenFile", "tokenCommand"))


def options_of(profile: str | None) -> dict[str, Any]:
    """The arguments of a client. A token command runs once here, so that a login has all the time it needs."""
    found = settings_of(profile, os.environ)
    return {
        "address": found.get("addresses", _ADDRESS),
        "server_name": found.get("serverName"),
        "ca": found.get("ca"),
        "certificate": found.get("certificate"),
        "key": found.get("key"),
        "token": _token_of(found),
    }


def settings_of(profile: str | None, variables: Mapping[str, str]) -> Profile:
    """The named profile comes first, then the variables, then the profile that the configuration names itself.

    Nothing is taken from behind the place that has the address, so no credentials go to an address for which they were
    not meant.
    """
    profiles = Profiles(variables)
    found = {} if profile is None else profiles.named(profile)
    if "addresses" in found:
        return found
    for name in _VARIABLES:
        # Taken for unset, an empty variable would send the calls to another replica, or as another caller.
        if variables.get(name) == "":
            raise ValueError(f"{name} is empty: give it a value, or unset it.")
    if address := variables.get("SAFEFILE_ADDRESS"):
        found = _filled(found, {"addresses": [address] if _SCHEME.match(address) else address.split(",")})
    if token_file := variables.get("SAFEFILE_TOKEN_FILE"):
        found = _filled(found, {"tokenFile": token_file})
    if named := variables.get("SAFEFILE_PROFILE"):
        found = _filled(found, profiles.named(named))
    return found if "addresses" in found else _filled(found, profiles.usual())


def _filled(upper: Profile, lower: Profile) -> Profile:
    """Adds what `upper` lacks."""
    lacking = [setting for group in _GROUPS if upper.keys().isdisjoint(group) for setting in group]
    return upper | {setting: lower[setting] for setting in lacking if setting in lower}


@dataclasses.dataclass(frozen=True)
class _TokenFile:
    """Two are equal when they name one file, so that their clients have one identity."""

    file: Path

    def __call__(self) -> str:
        return text_in(self.file).strip()


def _token_of(settings: Profile) -> Token | None:
    if "tokenFile" in settings:
        # Absolute, because the program may change its directory. Read for each call, because such files are replaced.
        return _TokenFile(Path(settings["tokenFile"]).absolute())
    if "tokenCommand" not in settings:
        return None
    command = TokenCommand(settings["tokenCommand"])
    command()
    return command
