# SPDX-License-Identifier: MIT
"""Keeps the passwords of DSNs from error reporters, which record the repr() of local variables.

The package follows two rules in any function that can raise. It wraps a DSN in the class Dsn. It
also never assigns a mapping that contains a password, such as Celery's app.conf, to a variable.
"""
from __future__ import annotations

import re
import sys
from typing import Any

from .. import _core

# Matches from "://", from a mistyped ":/" before an "@", or from "password=" to the end. All of the
# rest is hidden, because the password of a malformed DSN can be anywhere.
_CREDENTIALS = re.compile(r"(:/+(?=.*@)|://|password\s*=).*", re.IGNORECASE | re.DOTALL)


def _mask(text: str) -> str:
    return _CREDENTIALS.sub(r"\1***", text)


class Dsn(str):
    """A string that may contain a DSN, and whose repr() has no password."""

    def __repr__(self) -> str:
        return repr(_mask(self[:]))  # the slice is a plain str

    @classmethod
    def build(cls, base: str, /, **settings: Any) -> Dsn:
        """Calls jobq_dsn_build() of jobqueue/sys/dsn.h with the settings that are not None."""
        texts = [base]
        for name, value in settings.items():
            if value is not None:
                texts += name, str(value).lower() if isinstance(value, bool) else str(value)
        return cls(_core.build_dsn(*[text.encode(errors="surrogateescape") for text in texts]))


def hide_in_settings(settings: dict[str, Any]) -> None:
    """Replaces the DSNs in nested dicts by equal Dsn objects, also under a mistyped key.

    It works in place, because the frames of the callers and Django's error reports show the dicts.
    """
    for key, value in settings.items():
        if isinstance(value, dict):
            hide_in_settings(value)
        elif type(value) is str and _CREDENTIALS.search(value):
            settings[key] = Dsn(value)


def take_arguments() -> list[str]:
    """Returns the program's arguments, and masks them in sys.argv, which Sentry always sends."""
    arguments: list[str] = [Dsn(argument) for argument in sys.argv[1:]]
    sys.argv[1:] = map(_mask, sys.argv[1:])
    return arguments
