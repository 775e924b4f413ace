# SPDX-License-Identifier: MIT
# Shared by the scripts that build the self-contained wheel and PHP modules. It creates STAGE, a temporary directory that
# is removed when the script exits.
# shellcheck shell=bash disable=SC2034 # the scripts use the variables

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
PYTHON=${PYTHON:-/usr/bin/python3}
PROCESSORS=$(getconf _NPROCESSORS_ONLN)
# tools/package/build-clients keeps its sources and its result here.
CLIENTS=${JOBQUEUE_CLIENTS:-$ROOT/build/clients}
[[ $CLIENTS == /* ]] || CLIENTS=$PWD/$CLIENTS
STAGE=$(mktemp -d)
trap 'rm -rf "$STAGE"' EXIT

fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}

need_programs() {
    local program
    for program; do
        command -v "$program" >/dev/null || fail "$program is missing; see \"Building the binaries\" in doc/installation.md"
    done
}

# quietly COMMAND...: shows the command's output only if it fails
quietly() {
    if ! "$@" >"$STAGE/log" 2>&1; then
        tail -n 40 "$STAGE/log" >&2
        fail "failed: $*"
    fi
}

# hardening_flags compile|link [FLAG...]
hardening_flags() { sh "$ROOT/libjobqueue/hardening-flags.sh" "$1" cc "${@:2}"; }

# Builds the client libraries unless they are up to date, and makes pkg-config prefer them to the system's.
use_clients() {
    "$ROOT/tools/package/build-clients"
    export PKG_CONFIG_PATH=$CLIENTS/installed/lib/pkgconfig${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
}
