# SPDX-License-Identifier: MIT
# After a change, make compiles only the files that it concerns.
load ../../helpers

# compiled_after FILE: prints the objects that make would compile if this file of the library had changed.
compiled_after() {
    # make names a file by its relative path if a rule does, and by its full path if the compiler does.
    (cd "$BUILD" && make --dry-run --what-if={,"$ROOT/"}"libjobqueue/$1" libjobqueue.la) | sed -n 's/.*echo "  CC  *" \([^;]*\);.*/\1/p'
}

@test "a new option recompiles at most a quarter of the library" {
    count=$(compiled_after config/settings.h | wc -l)
    [ "$count" -gt 0 ]
    [ $((count * 4)) -le "$(find "$ROOT/libjobqueue" -name '*.c' | wc -l)" ]
}

@test "a query recompiles only the file that uses it" {
    [ "$(compiled_after driver/sqlite/sql/queries/admin/clear.sql)" = libjobqueue/driver/sqlite/admin/clear.lo ]
}

@test "a fragment recompiles the files whose queries include it" {
    compiled_after driver/sqlite/sql/queries/admin/list.sql | grep -x libjobqueue/driver/sqlite/admin/stats.lo
}

@test "a driver's common SQL and constants recompile only that driver" {
    for file in sql/queries/common.sql sqlite.h; do
        [ "$(compiled_after driver/sqlite/$file | cut -d / -f 3 | sort -u)" = sqlite ]
    done
}
