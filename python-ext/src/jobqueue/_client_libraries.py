# SPDX-License-Identifier: MIT
"""Imports the C extension, and explains the two common reasons why that fails.

Either the interpreter is free-threaded, or a database's client library, such as libpq, is missing
because the wheel was built on another machine.
"""
import re
import sys

if "t" in sys.abiflags:
    raise ImportError("jobqueue does not support free-threaded Python; use a build with the GIL")

try:
    from . import _core  # noqa: F401
except ImportError as error:
    missing = re.match(r"(lib[\w+-]+?)\.so\.([\d.]+): cannot open shared object file", str(error))
    if not missing:
        raise
    name, version = missing.groups()
    # Debian names a library package after the library and its soname version.
    package = f"{name}-{version}" if name[-1].isdigit() else name + version
    raise ImportError(
        f"jobqueue: {missing[0]}; install the client libraries that this wheel was built with "
        f"(Debian: apt-get install {package.replace('_', '-')}), or install jobqueue from the "
        "source distribution"
    ) from None
