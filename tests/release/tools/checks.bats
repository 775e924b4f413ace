# SPDX-License-Identifier: MIT
# Consistency of the source tree: layering, generated files and the library's public interface.
load ../../helpers

@test "the generated files are up to date" { "$ROOT/tools/generate/all" --check; }
@test "includes and calls respect the layers" { "$ROOT/tools/check/includes" "$BUILD"; }
@test "every copy of the version number agrees with version.h" { "$ROOT/tools/release/version" check; }

@test "each public header compiles on its own, as C and as C++" {
    cd "$ROOT/libjobqueue/include"
    for header in jobqueue/*.h jobqueue/sys/*.h; do
        source=$(printf '#include <%s>\ntypedef int unused;' "$header")
        cc -x c -std=c11 -Wall -Wextra -Werror -pedantic -I. -fsyntax-only - <<<"$source"
        c++ -x c++ -std=c++11 -Wall -Wextra -Werror -I. -fsyntax-only - <<<"$source"
    done
}

@test "the shared library exports only the public API" {
    nm -D --defined-only "$BUILD/.libs/libjobqueue.so" | awk '{ print $NF }' >"$BATS_TEST_TMPDIR/symbols"
    run -1 grep -vE '^(jobq_[a-z][a-z0-9_]*(@@JOBQUEUE_0)?|JOBQUEUE_0)$' "$BATS_TEST_TMPDIR/symbols"
}
