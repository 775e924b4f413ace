# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Converts an entry of Django's DATABASES setting to a DSN.

The database of an alias can change at run time in two ways. A test runner switches to a test
database, and the store follows it. A multi-tenant application switches to a tenant's database,
and the store stays where the workers read it.
"""
from __future__ import annotations

import os
import re
from typing import Any, NamedTuple

from django.core.exceptions import ImproperlyConfigured

from .._database.client_settings import mysql_tls_options
from .._util.passwords import Dsn
from ..queue import Queue

# The OPTIONS of a PostgreSQL database that Django or psycopg interprets. The others are libpq's.
_CLIENT_OPTIONS = {
    "assume_role",
    "context",
    "cursor_factory",
    "isolation_level",
    "pool",
    "prepare_threshold",
    "server_side_binding",
}

# The OPTIONS of a MySQL database that affect only Django's own session.
_MYSQL_SESSION_OPTIONS = {
    "autocommit",
    "charset",
    "collation",
    "init_command",
    "isolation_level",
    "local_infile",
    "read_timeout",
    "sql_mode",
    "use_unicode",
    "write_timeout",
}


class _Location(NamedTuple):
    name: Any = ""
    host: Any = ""
    port: Any = ""
    service: Any = None  # an entry of PostgreSQL's pg_service.conf


# By alias: the database that the settings named at start-up, and the DSN of the store.
_startup_locations: dict[str, _Location] = {}
_store_dsns: dict[str, str] = {}


def store_dsn_of(connection: Any) -> str:
    """Like dsn_of(), but for the database that workers read, whatever tenant is selected now.

    That is the database which the alias named at the first call, or its test database.
    """
    alias = connection.alias
    _startup_locations.setdefault(alias, _location(connection.settings_dict))
    if alias in _store_dsns:
        if is_switched_to_tenant(connection):
            return _store_dsns[alias]  # from before the switch
    elif connection.vendor == "postgresql":
        _require_public_schema(connection)
    _store_dsns[alias] = dsn_of(connection)  # derived each time, because the password may change
    return _store_dsns[alias]


def is_switched_to_tenant(connection: Any) -> bool:
    """Whether the settings no longer name the database that store_dsn_of() has returned."""
    has_changed = _location(connection.settings_dict) != _startup_locations[connection.alias]
    return has_changed and not is_under_test(connection)


def _require_public_schema(connection: Any) -> None:
    """Projects that have their own schemas in one database would all derive the same store."""
    options = connection.settings_dict["OPTIONS"].get("options") or os.environ.get("PGOPTIONS", "")
    # In libpq's options, a backslash escapes a space, and the last value of a setting counts.
    paths = re.findall(r"search[_-]path=(\S+)", options.replace("\\ ", ""), re.IGNORECASE)
    if not paths:
        return
    schema = paths[-1].replace('"', "").removeprefix("$user,").partition(",")[0]
    if schema != "public":
        raise ImproperlyConfigured(
            f'the database "{connection.alias}" uses the schema "{schema}", but a derived store '
            'would be shared with the projects in its other schemas; set "DSN" in the OPTIONS of '
            f'the task backend, such as "postgresql://USER:PASSWORD@HOST/NAME?schema={schema}"'
        )


def _location(settings: dict[str, Any]) -> _Location:
    service = settings["OPTIONS"].get("service")
    return _Location(settings["NAME"], settings["HOST"], settings["PORT"], service)


def tenant_of(connection: Any) -> str:
    """Returns "HOST/NAME" if the connection is switched to a tenant's database, or else ""."""
    settings = connection.settings_dict
    startup = _startup_locations.get(connection.alias, _Location())
    is_unchanged = (settings["NAME"], settings["HOST"]) == (startup.name, startup.host)
    if is_unchanged or _is_test_database(connection, startup.name):
        return ""
    return f"{settings['HOST']}/{settings['NAME']}"


def is_under_test(connection: Any) -> bool:
    """Whether a test runner has switched the connection to its test database."""
    return _is_test_database(connection, _startup_locations.get(connection.alias, _Location()).name)


def _is_test_database(connection: Any, real_name: Any) -> bool:
    """Whether the connection points to the test database for `real_name`.

    Only the start of the name is compared, because parallel test runs add a suffix to it, before
    any file extension.
    """
    name, test_name = connection.settings_dict["NAME"], connection.settings_dict["TEST"]["NAME"]
    if connection.vendor != "sqlite":
        return str(name).startswith(test_name or f"test_{real_name}")
    if connection.is_in_memory_db():
        return True
    return bool(test_name) and str(name).startswith(os.path.splitext(test_name)[0])


def dsn_of(connection: Any) -> str:
    """Returns the DSN of a Django connection's database, or raises ImproperlyConfigured."""
    if connection.vendor == "postgresql":
        return _postgresql_dsn(connection.settings_dict)
    if connection.vendor == "mysql":
        options = _mysql_options(connection.settings_dict["OPTIONS"])
        return _mysql_dsn(connection.settings_dict, options)
    if connection.vendor != "sqlite":
        raise ImproperlyConfigured(
            f"jobqueue cannot derive a DSN from the {connection.vendor} database "
            f'"{connection.alias}", only from PostgreSQL, MySQL and SQLite; set "DSN" in the '
            "OPTIONS of the task backend"
        )
    if connection.is_in_memory_db():  # the default for tests
        return "memory:"
    name = os.fspath(connection.settings_dict["NAME"])
    if name.startswith("file:"):
        raise ImproperlyConfigured(
            f'jobqueue cannot derive a DSN from the SQLite URI "{name}"; set "DSN" in the OPTIONS '
            "of the task backend"
        )
    return Dsn.build("sqlite", path=os.path.abspath(name))


def is_database_of(queue: Queue, connection: Any) -> bool:
    """Whether the queue's store is in the database of a Django connection."""
    if connection.vendor == "mysql":  # dsn_of() rejects some options, which do not matter here
        return queue._uses_database(_mysql_dsn(connection.settings_dict, {}))
    try:
        return queue._uses_database(dsn_of(connection))
    except ImproperlyConfigured:
        return False


def _server(settings: dict[str, Any]) -> dict[str, Any]:
    names = {"USER": "user", "PASSWORD": "password", "HOST": "host", "PORT": "port", "NAME": "path"}
    return {name: settings[key] for key, name in names.items() if settings[key]}


def _postgresql_dsn(settings: dict[str, Any]) -> str:
    options = settings["OPTIONS"]
    parameters = {key: value for key, value in options.items() if key not in _CLIENT_OPTIONS}
    if role := options.get("assume_role"):
        parameters["options"] = f"{parameters.get('options', '')} -c role={role}".lstrip()
    return Dsn.build("postgresql", **parameters | _server(settings))


def _mysql_dsn(settings: dict[str, Any], options: dict[str, Any]) -> str:
    server = _server(settings)
    if settings["HOST"][:1] in ("", "/"):
        server |= {"host": "localhost", "socket": settings["HOST"]}
    return Dsn.build("mysql", **server | options)


def _mysql_options(options: dict[str, Any]) -> dict[str, Any]:
    """An unknown option is an error, because it could select another server or require TLS."""
    parameters = mysql_tls_options(options)
    for key, value in options.items():
        if value in (None, {}) or key in _MYSQL_SESSION_OPTIONS or key.startswith("ssl"):
            continue
        if key in ("connect_timeout", "unix_socket"):
            parameters[key] = value
        else:
            raise ImproperlyConfigured(
                f'jobqueue cannot derive a DSN from a MySQL database with the option "{key}"; '
                'set "DSN" in the OPTIONS of the task backend'
            )
    return parameters
