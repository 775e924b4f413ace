# SPDX-License-Identifier: MIT
# The result of `make install`. ./dev test installs into build/installed before it runs the suites.
load ../../helpers

PREFIX=$BUILD/installed
export LD_LIBRARY_PATH=$PREFIX/lib PKG_CONFIG_PATH=$PREFIX/lib/pkgconfig

@test "the installed program runs" { "$PREFIX/bin/jobqueue" --version; }
@test "the soname is libjobqueue.so.0" { [ -e "$PREFIX/lib/libjobqueue.so.0" ]; }

@test "the manual page and the shell completions are installed" {
    [ -s "$PREFIX/share/man/man1/jobqueue.1" ]
    [ -s "$PREFIX/share/bash-completion/completions/jobqueue" ]
    [ -s "$PREFIX/share/zsh/site-functions/_jobqueue" ]
}

@test "a program builds with the flags from pkg-config" {
    cd "$BATS_TEST_TMPDIR"
    printf '%s\n' '#include <jobqueue/jobqueue.h>' '#include <stdio.h>' \
        'int main(void) { return puts(jobq_version()) < 0; }' >program.c
    cc program.c -o program $(pkg-config --cflags --libs libjobqueue)
    [ "$(./program)" = "$VERSION" ]
}
