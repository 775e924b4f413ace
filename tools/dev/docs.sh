# SPDX-License-Identifier: MIT
# The documentation as a site (MkDocs), from doc/ and from the sources.
# shellcheck shell=bash

# Fails on any broken link, missing heading or warning.
make_site() {
    rm -rf "$BUILD/site"
    PYTHONPATH=$(python_path) LD_LIBRARY_PATH=$(library_path) "$PYTHON" "$ROOT/tools/gen-site" "$BUILD/site/src" &&
        mkdocs build --quiet --strict --config-file "$ROOT/mkdocs.yml"
}
