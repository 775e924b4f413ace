# SPDX-License-Identifier: MIT
"""Identifies the third-party code in a release file, for tools/package/licenses and tools/package/sbom."""
import re
import sys
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

# The list of components in the licenses directory of a wheel or a PHP module.
MANIFEST = "components.json"


class Component(NamedTuple):
    name: str
    version: str
    license: str  # an SPDX identifier
    purl: str  # the package URL, by which scanners find vulnerabilities


class Library(NamedTuple):
    name: str
    license: str
    files: str  # a regular expression for the start of its file names, after "lib"
    pkg_config: str  # its module, followed by older names
    debian: str  # its development package


# Before adding a library, check that its license allows bundling. Add its text to
# tools/package/fetch-client-sources, and its name to doc/installation.md.
LIBRARIES = (
    Library("hiredis", "BSD-3-Clause", "hiredis", "hiredis", "libhiredis-dev"),
    Library("libevent", "BSD-3-Clause", "event", "libevent", "libevent-dev"),
    Library("libpq", "PostgreSQL", "pq|pg(common|port)_shlib", "libpq", "libpq-dev"),
    Library(
        "mariadb-connector-c",
        "LGPL-2.1-or-later",
        "mariadb(client)?",
        "libmariadb",
        "libmariadb-dev",
    ),
    Library("msgpack-c", "BSL-1.0", "msgpack-?c", "msgpack-c msgpack", "libmsgpack-dev"),
    Library("openssl", "Apache-2.0", "ssl|crypto", "openssl", "libssl-dev"),
    Library("sqlite", "blessing", "sqlite3", "sqlite3", "libsqlite3-dev"),
    Library("zlib", "Zlib", "z", "zlib", "zlib1g-dev"),
)
NPM_LICENSES = ("ISC", "MIT")


def fail(message):
    sys.exit(f"{Path(sys.argv[0]).name}: {message}")


def library_of(path):
    """Returns the library that a shared object or archive belongs to. Fails if it is unknown."""
    name = Path(path).name
    for library in LIBRARIES:
        if re.match(rf"lib({library.files})[.-]", name):
            return library
    fail(
        f"unknown bundled library {name}; stop linking it, or add it to tools/package/components.py"
    )


def wheel_libraries(paths):
    """Returns the libraries among the files of a wheel."""
    binaries = [path for path in paths if re.search(r"\.(so|dylib)(\.[\d.]+)?$", path)]
    return {library_of(path) for path in binaries if not Path(path).name.startswith("_core.")}


def dashboard_notice(content):
    """Returns the licenses that dashboard/build.js appends to app.js, or "" if there are none.

    `content` is the bytes of any file. A binary embeds app.js without compression.
    """
    found = re.search(
        rb"/\*! This file includes the following packages\.\n\n(.*?)\*/", content, re.S
    )
    return found[1].decode() if found else ""


def npm_components(notice):
    """Returns the packages that a result of dashboard_notice names."""
    components = []
    for name, version, license in re.findall(r"^Package: (\S+) (\S+) \((.*)\)$", notice, re.M):
        if license not in NPM_LICENSES:
            fail(
                f"the npm package {name} has the license {license}; "
                "review it, and add it to tools/package/components.py"
            )
        components.append(Component(name, version, license, f"pkg:npm/{quote(name)}@{version}"))
    return components


def license_expression(components):
    """Returns the SPDX expression for jobqueue's own code together with the components."""
    return " AND ".join(["MIT", *sorted({component.license for component in components} - {"MIT"})])
