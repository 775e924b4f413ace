# SPDX-License-Identifier: MIT
# libjobqueue/homebrew.sh tells configure, pecl and pip where Homebrew's libraries are.
load ../../helpers

setup() {
    write_script "$BATS_TEST_TMPDIR/brew" 'echo /brew'
    write_script "$BATS_TEST_TMPDIR/uname" 'echo "$SYSTEM"'
}

ask() { SYSTEM=$1 PATH=$BATS_TEST_TMPDIR:$PATH PKG_CONFIG_PATH=/own sh "$ROOT/libjobqueue/homebrew.sh" "$2"; }

@test "on macOS, Homebrew is searched after the user's paths" {
    [[ $(ask Darwin pkg-config-path) == /own:*:/brew/opt/libpq/lib/pkgconfig:* ]]
    [ "$(ask Darwin cflags)" = -idirafter/brew/include ]
}

@test "on Linux, Homebrew is ignored" {
    [ "$(ask Linux pkg-config-path)" = /own ]
    [ -z "$(ask Linux cflags)" ]
}
