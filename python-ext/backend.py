# SPDX-License-Identifier: MIT
"""The build backend for pip: setuptools, with clearer errors when a prerequisite is missing.

This file must run on any Python 3, so that it can report a version that is too old.
"""
import sys


def missing_prerequisite():
    if sys.version_info < (3, 11):
        return "Python 3.11 or later is required, found %d.%d" % sys.version_info[:2]
    if "t" in getattr(sys, "abiflags", ""):
        return "free-threaded Python is not supported; use a build with the GIL"
    try:
        import setuptools
    except ImportError:
        return "setuptools is missing" + INSTALL_HINT
    if int(setuptools.__version__.split(".")[0]) < 61:
        return "setuptools 61 or later is required, found " + setuptools.__version__ + INSTALL_HINT
    try:
        from setuptools.command import bdist_wheel  # noqa: F401 (setuptools 70 includes it)
    except ImportError:
        try:
            import wheel  # noqa: F401
        except ImportError:
            return "the wheel package is missing" + INSTALL_HINT
    return None


INSTALL_HINT = (
    " (Debian: apt-get install python3-setuptools python3-wheel, and a virtual environment created"
    " with --system-site-packages; elsewhere: pip install setuptools wheel)"
)


def fail(*_arguments, **_options):
    raise SystemExit("jobqueue: " + missing_prerequisite())


if missing_prerequisite() is None:
    from setuptools.build_meta import *  # noqa: F401, F403
else:
    build_wheel = build_sdist = build_editable = fail
    get_requires_for_build_wheel = get_requires_for_build_sdist = fail
    prepare_metadata_for_build_wheel = fail
