# SPDX-License-Identifier: MIT
"""Interprets the arguments of a database's client, for a store whose DSN is derived from them."""
from __future__ import annotations

from typing import Any


def mysql_tls_options(arguments: dict[str, Any]) -> dict[str, Any]:
    """Returns the DSN options for the TLS arguments of mysqlclient or PyMySQL.

    By default, current clients encrypt if the server can. `ssl` or a client certificate makes them
    insist on it. Only a CA or an explicit setting makes them verify, and so it is in a DSN.
    """
    options = {name: value for name, value in arguments.items() if name.startswith("ssl")}
    ssl = options.pop("ssl", None)
    options = {name: value for name, value in options.items() if value}
    if options.pop("ssl_disabled", False):
        options["ssl_mode"] = "DISABLED"

    is_required = ssl or "ssl_cert" in options or "ssl_key" in options
    options["tls"] = "skip-verify" if is_required else "preferred"
    if isinstance(ssl, dict):
        options |= {f"ssl_{name}": value for name, value in ssl.items()}
    else:
        options["ssl"] = ssl  # the DSN rejects an SSLContext
    return options
