# SPDX-License-Identifier: MIT
# Consistency of the source tree: file lists, layering, generated files and the library's public interface.
load ../helpers

@test "the generated files are up to date" { "$ROOT/tools/generate" --check; }
@test "includes and calls respect the layers" { "$ROOT/tools/check-includes" "$BUILD"; }
@test "functions stay within the length and complexity limits" { "$ROOT/tools/check-budgets"; }
@test "every copy of the version number agrees with version.h" { "$ROOT/tools/check-version"; }

@test "the layering check finds a cycle of calls that the includes do not show" {
    cd "$BATS_TEST_TMPDIR"
    mkdir -p tools {.,build}/libjobqueue/core/{admin,client}
    cp "$ROOT/tools/check-includes" tools/
    compile() { # DIRECTORY SOURCE
        echo "$2" >"libjobqueue/core/$1/a.c"
        cc -c "libjobqueue/core/$1/a.c" -o "build/libjobqueue/core/$1/core_la-a.o"
    }
    compile client 'void list(void); void push(void) { list(); }'
    compile admin 'void list(void) {}'
    tools/check-includes build

    compile admin 'void push(void); void list(void) { push(); }'
    run -1 tools/check-includes build
    output_matches '^dependency cycle: .*core/admin/a.c uses push'
    output_matches '^dependency cycle: .*core/client/a.c uses list'

    rm build/libjobqueue/core/admin/core_la-a.o
    run -1 tools/check-includes build
    output_matches 'core/admin/a.c: has no object file'
}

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
