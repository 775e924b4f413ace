# SPDX-License-Identifier: MIT
# The scripts that embed SQL and Lua, and the constants that they take from the C headers.
load ../../helpers

setup() {
    LIBRARY=$BATS_TEST_TMPDIR/libjobqueue
    mkdir -p "$LIBRARY/core/record"
    cp -R "$ROOT"/libjobqueue/{embed-*.sh,driver,include} "$LIBRARY"
    cp "$ROOT/libjobqueue/core/record/reason.h" "$LIBRARY/core/record"
    chmod -R u+w "$LIBRARY"
}

# embed LINE...: converts a query file of the SQLite driver, and prints the result
embed() {
    local file=driver/sqlite/sql/queries/example.sql
    printf '%s\n' "$@" >"$LIBRARY/$file"
    sh "$LIBRARY/embed-sql.sh" "$BATS_TEST_TMPDIR/out" $file && cat "$BATS_TEST_TMPDIR/out/$file.inc"
}

@test "the compiler agrees with every constant that is read from the shared headers" {
    cd "$ROOT/libjobqueue"
    headers=(include/jobqueue/*.h include/jobqueue/sys/*.h driver/*.h driver/{common,store}/*.h driver/sql/*.h driver/redis/constants.h)
    mkdir "$LIBRARY/driver/example"
    cp driver/redis/constants.h "$LIBRARY/driver/example"
    sh "$LIBRARY/embed-constants.sh" example >"$BATS_TEST_TMPDIR/constants"
    grep -qx 'JOBQ_DEAD 4' "$BATS_TEST_TMPDIR/constants"
    {
        printf '#include "%s"\n' "${headers[@]}"
        awk 'NF == 2 { print "_Static_assert(" $1 " == " $2 ", \"" $1 "\");" }' "$BATS_TEST_TMPDIR/constants"
    } | cc -x c -D_GNU_SOURCE -I. -Iinclude -fsyntax-only -
}

@test "a query gets the values of C constants, also inside quotes" {
    run -0 embed '-- name: example' "SELECT {DEAD}, {EFULL}, {RANKS}, 'state = {DONE}';"
    [ "$output" = "#define SQL_EXAMPLE \"SELECT 4, -15, 20, 'state = 3'\"" ]
}

@test "an include provides the fragments of another file, but not its queries" {
    embed '-- fragment: one' '1' '-- name: other' 'SELECT 2;'
    mv "$LIBRARY"/driver/sqlite/sql/queries/{example,other}.sql
    run -0 embed '-- include: other.sql' '-- name: example' 'SELECT {one};'
    [ "$output" = '#define SQL_EXAMPLE "SELECT 1"' ]
}

@test "SQL cannot define a C constant again" {
    run -1 embed '-- constant: DEAD = 4'
    [[ $output == *'example.sql:1: DEAD is already defined' ]]
}

@test "an argument of a fragment cannot contain a fragment" {
    run -1 embed '-- name: example' 'SELECT {is_alive({control_version})};'
    [[ $output == *'an argument of {is_alive} contains a fragment'* ]]
}

@test "an unknown constant in a schema file is an error" {
    echo 'SELECT {MISSPELLED};' >"$LIBRARY/driver/pgsql/sql/example.sql"
    run -1 sh "$LIBRARY/embed-sql.sh" "$BATS_TEST_TMPDIR/out" driver/pgsql/sql/example.sql
    [[ $output == *'example.sql:1: unknown constant or fragment {MISSPELLED}' ]]
}

@test "an unknown constant in a Lua script is an error" {
    echo 'return JOBQ_MISSPELLED' >"$LIBRARY/driver/redis/scripts/example.lua"
    run -1 sh "$LIBRARY/embed-lua.sh" "$BATS_TEST_TMPDIR/out"
    [[ $output == *'example.lua:1: unknown constant JOBQ_MISSPELLED' ]]
}
