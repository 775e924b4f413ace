# SPDX-License-Identifier: MIT
# The library and both extensions are built with the flags of libjobqueue/hardening-flags.sh.
load ../../helpers

check() { "$ROOT/tests/release/package/check-hardening" "$@"; }
flags() { sh "$ROOT/libjobqueue/hardening-flags.sh" "$@"; }

@test "the library is hardened" { check "$BUILD/.libs/libjobqueue.so"; }

# Without the library compiled in, the extensions make no call that _FORTIFY_SOURCE replaces, so they look unoptimized.
# tests/release/package/php.bats and python.bats check that flag.
@test "the Python module is hardened" { CFLAGS=-O0 check "$PYTHON_PACKAGE"/jobqueue/_core*.so; }
@test "the PHP extension is hardened" { CFLAGS=-O0 check "$EXTENSION"; }

@test "a flag that the compiler rejects is left out" {
    write_script "$BATS_TEST_TMPDIR/cc" 'case "$*" in *-z,relro*) exit 1 ;; esac'
    [ "$(flags link "$BATS_TEST_TMPDIR/cc")" = -Wl,-z,now ]
}

@test "_FORTIFY_SOURCE is added only to an optimized build that lacks it" {
    [[ $(flags compile cc -O2 -U_FORTIFY_SOURCE) == *-D_FORTIFY_SOURCE=2* ]]
    [[ $(flags compile cc -O0) != *FORTIFY* ]]
    [[ $(flags compile cc -O2 -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3) != *FORTIFY* ]]
}

@test "a build with a sanitizer gets no flags" { [ -z "$(flags compile cc -O2 -fsanitize=address)" ]; }
