# SPDX-License-Identifier: MIT
# Follows the getting-started guides on a simulated new account: installs the release packages with the guides' own
# commands, then runs their samples against that installation.
# $SHARED is a temporary directory that all tests of this file use.
load helpers

@test "the getting-started guides work with the release packages" {
    mkdir -p "$SHARED/packages/python"
    cp "$(release_dir source)"/* "$(release_dir php)"/* "$SHARED/packages/"
    cp "$(release_dir python)"/*.whl "$SHARED/packages/python/"
    private_pecl "$SHARED"
    # This PHP has no jobqueue extension until the guide has installed it.
    write_script "$SHARED/bin/php" \
        "[ ! -f '$SHARED/ext/jobqueue.so' ] || set -- -d 'extension=$SHARED/ext/jobqueue.so' \"\$@\"" \
        "exec '$PHP' -n \"\$@\""
    write_script "$SHARED/bin/sudo" 'exec env "$@"'
    write_script "$SHARED/bin/python3" "exec '$PYTHON' \"\$@\""

    CFLAGS=-O0 JOBQUEUE_PACKAGES=$SHARED/packages JOBQUEUE_INSTALL_BIN=$SHARED/bin \
        "$PYTHON" -B -m pytest -q -p no:cacheprovider "$ROOT/tests/release/docs/test_samples.py"
}
