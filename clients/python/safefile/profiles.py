"""The profiles of the command `safefile`, in its config.yaml."""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NoReturn, TypeAlias

Profile: TypeAlias = dict[str, Any]
"""The settings that are given, by their names in the file."""

_LISTS = ("addresses", "tokenCommand")
_FILES = ("ca", "certificate", "key", "tokenFile")
_SETTINGS = ("addresses", "serverName", *_FILES, "tokenCommand")


class Profiles:
    """The file is read when a profile is asked for. A mistake in it raises ValueError."""

    def __init__(self, variables: Mapping[str, str]) -> None:
        base = Path(variables.get("XDG_CONFIG_HOME", ""))
        if not base.is_absolute():
            base = Path(variables.get("HOME") or Path.home(), ".config")
        self._file = base / "safefile" / "config.yaml"

    def named(self, name: str) -> Profile:
        _, profiles = self._read() or self._refuse("does not exist, so there are no profiles")
        if name not in profiles:
            self._refuse(f"has no profile {json.dumps(name)}, only: {', '.join(profiles) or 'none'}")
        settings, where = profiles[name], f"profile {json.dumps(name)}"
        if not isinstance(settings, dict):
            self._refuse(f"has no settings in {where}")
        return {setting: self._checked(setting, value, where) for setting, value in settings.items()}

    def usual(self) -> Profile:
        """The profile that the file itself names. Empty when it names none, or when there is no file."""
        name, _ = self._read() or (None, None)
        return {} if name is None else self.named(name)

    def _read(self) -> tuple[str | None, dict[str, object]] | None:
        try:
            text = text_in(self._file)
        except FileNotFoundError:
            return None
        except (OSError, ValueError) as error:
            self._refuse(f"cannot be read: {error}")
        document = self._parse(text)
        if not isinstance(document, dict):
            self._refuse("must hold `profiles`")
        for key in document:
            if key not in ("profile", "profiles"):
                self._refuse(f"has {json.dumps(str(key))} beside `profile` and `profiles`")
        if not isinstance(document.get("profile", ""), str):
            self._refuse("must have a name as `profile`")
        profiles = document.get("profiles", {})
        if not isinstance(profiles, dict):
            self._refuse("must have a map as `profiles`")
        return document.get("profile"), {str(name): settings for name, settings in profiles.items()}

    def _parse(self, text: str) -> object:
        # Imported here, so that programs without profiles do not wait for it.
        from ruamel.yaml import YAML
        from ruamel.yaml.constructor import SafeConstructor
        from ruamel.yaml.error import YAMLError

        class Constructor(SafeConstructor):
            """For the command, as in the core schema of YAML 1.2, a date is a text."""

        Constructor.add_constructor("tag:yaml.org,2002:timestamp", SafeConstructor.construct_yaml_str)
        yaml = YAML(typ="safe", pure=True)
        yaml.Constructor = Constructor
        try:
            return yaml.load(text)
        except YAMLError as error:
            mark = getattr(error, "problem_mark", None)
            problem = getattr(error, "problem", None) or str(error).partition("\n")[0]
            self._refuse(f"is no YAML: {problem}{f' in line {mark.line + 1}' if mark else ''}")

    def _checked(self, setting: str, value: Any, where: str) -> object:
        if setting not in _SETTINGS:
            self._refuse(f"has {json.dumps(str(setting))} in {where}; known are {', '.join(_SETTINGS)}")
        texts = value if setting in _LISTS else [value]
        if not (isinstance(texts, list) and texts and all(isinstance(text, str) and text for text in texts)):
            self._refuse(f"must have {'a list of texts' if setting in _LISTS else 'a text'} as {setting} of {where}")
        # Names of files are relative to the folder of the configuration, wherever the program runs.
        return os.path.abspath(self._file.parent / value) if setting in _FILES else value

    def _refuse(self, problem: str) -> NoReturn:
        raise ValueError(f"{self._file} {problem}.")


def text_in(file: Path) -> str:
    """Reads a file as the command does: in UTF-8, with or without a byte-order mark."""
    with contextlib.suppress(UnicodeDecodeError):
        # Zero bytes are valid UTF-8, but mean another encoding, such as UTF-16 without a byte-order mark.
        if "\0" not in (text := file.read_text("utf-8-sig")):
            return text
    raise ValueError(f"{file.name} is not text in UTF-8: save the file as UTF-8")
