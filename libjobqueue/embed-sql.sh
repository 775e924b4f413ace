#!/bin/sh
# SPDX-License-Identifier: MIT
# Usage: embed-sql.sh OUTPUT_DIRECTORY [FILE...]
#
# Converts SQL files to C. Each FILE is relative to the directory of this script and is written to
# OUTPUT_DIRECTORY/FILE.inc. The default is every .sql file of every driver. All builds put
# OUTPUT_DIRECTORY on the include path. EMBED_DRIVER names the driver of a FILE that is elsewhere.
#
# A file outside sql/queries/ becomes one string literal with the same line numbers. It can use
# constants, and fragments that have no arguments:
#
#     static const char schema[] =
#     #include "driver/pgsql/sql/schema.sql.inc"
#         ;
#
# A file below sql/queries/ becomes a header with one macro for each query and constant:
#
#     -- constant: MINUTE_MS = 60000
#
#     -- fragment: is_older_than(column, age)
#     -- A piece of SQL that several queries use. The argument list is optional.
#     {column} < :now - {age}
#
#     -- name: dead_count_old
#     -- Counts the jobs of a queue that died more than a minute ago.
#     -- params: queue, now
#     SELECT count(*)
#     FROM jobqueue_job
#     WHERE queue = :queue AND state = {DEAD} AND {is_older_than(died_at, {MINUTE_MS})};
#
# This defines SQL_MINUTE_MS as 60000 and SQL_DEAD_COUNT_OLD as the text of the query, without
# comments, line breaks and the final semicolon.
#
# - The constants of the C headers (embed-constants.sh) are available without their prefix: {DEAD}
#   is JOBQ_DEAD, {HISTORY_MAX} is JOBQ__HISTORY_MAX, and {RANKS} is PG_RANKS. Defining one of them
#   again is an error.
# - Parameters are numbered in the order of the `params` line, which may be repeated to continue
#   the list. They become $1, $2, ... for PostgreSQL and ?1, ?2, ... for the other drivers.
# - Constants and fragments must be defined before they are used. Those in queries/common.sql are
#   available in every file of that driver. The line "-- include: jobs/other.sql" adds those that
#   are defined in queries/jobs/other.sql, but not those that it includes in turn.
# - The arguments of a fragment may contain constants and parameters, but no other fragment.
# - Inside single quotes, only constants are replaced.
# - An unknown name is an error. The exceptions are {SCHEMA}, {CHANNEL} and {LISTEN}, which the
#   PostgreSQL driver replaces at run time.
set -eu
export LC_ALL=C

# shellcheck disable=SC2016 # The dollar signs belong to awk.
compile='
function fail(message) {
    printf "%s: %s\n", location, message >"/dev/stderr"
    failed = 1
    exit 1
}

function trim(s) {
    gsub(/^ +| +$/, "", s)
    return s
}

# Splits a list at the commas that are outside parentheses. Returns the number of items.
function split_list(list, items,    count, depth, i, c) {
    if (trim(list) == "")
        return 0
    items[count = 1] = ""
    for (i = 1; i <= length(list); i++) {
        c = substr(list, i, 1)
        depth += (c == "(") - (c == ")")
        if (c == "," && depth == 0)
            items[++count] = ""
        else
            items[count] = items[count] c
    }
    for (i = 1; i <= count; i++)
        items[i] = trim(items[i])
    return count
}

# For "name" and "name(a, b)", these return "name" and "a, b".
function call_name(call) {
    sub(/\(.*/, "", call)
    return call
}

function call_arguments(call) {
    return match(call, /\(.*\)$/) ? substr(call, RSTART + 1, RLENGTH - 2) : ""
}

function replace_all(s, old, new,    done, at) {
    while ((at = index(s, old)) > 0) {
        done = done substr(s, 1, at - 1) new
        s = substr(s, at + length(old))
    }
    return done s
}

# Returns the SQL for the contents of a pair of braces.
function expand_call(call,    callee, formal, actual, count, sql, i) {
    callee = call_name(call)
    if (!(callee in definition)) {
        if (marker == "$" && call ~ /^(SCHEMA|CHANNEL|LISTEN)$/)
            return "{" call "}"
        fail("unknown constant or fragment {" callee "}")
    }
    if (callee in is_ambiguous)
        fail("{" callee "} matches several C constants")
    if (call ~ /[{][^A-Z]/)
        fail("an argument of {" callee "} contains a fragment; write the SQL out")
    count = split_list(signature[callee], formal)
    if (split_list(call_arguments(call), actual) != count)
        fail("{" callee "} takes " count " arguments")
    sql = definition[callee]
    for (i = 1; i <= count; i++)
        sql = replace_all(sql, "{" formal[i] "}", actual[i])
    return expand(sql)
}

# Replaces each match of `pattern`, which is a name in braces, whether or not it is quoted.
function expand_names(sql, pattern,    done, call) {
    while (match(sql, pattern)) {
        done = done substr(sql, 1, RSTART - 1)
        call = substr(sql, RSTART + 1, RLENGTH - 2)
        sql = substr(sql, RSTART + RLENGTH)
        done = done expand_call(call)
    }
    return done sql
}

# Replaces the constants, fragments and parameters in a piece of SQL.
function expand(sql,    done, token, depth, i, c) {
    while (match(sql, /\047[^\047]*\047|::|:[a-z_][a-z0-9_]*|[{]/)) {
        done = done substr(sql, 1, RSTART - 1)
        token = substr(sql, RSTART, RLENGTH)
        sql = substr(sql, RSTART + RLENGTH)
        if (token == "{") {
            for (depth = 1; depth > 0; depth += (c == "{") - (c == "}"))
                if ((c = substr(sql, ++i, 1)) == "")
                    fail("missing }")
            token = expand_call(substr(sql, 1, i - 1))
            sql = substr(sql, i + 1)
            i = 0
        } else if (token ~ /^:[^:]/) {
            if (!(token in parameter))
                fail(token " is not in the params line")
            token = marker parameter[token]
        } else {
            token = expand_names(token, "[{][A-Z][A-Z0-9_]*[}]")
        }
        done = done token
    }
    return done sql
}

# Question marks are escaped because they could form trigraphs.
function c_string(s, ending) {
    s = replace_all(replace_all(s, "\\", "\\\\"), "\"", "\\\"")
    return "\"" replace_all(s, "?", "\\?") ending "\""
}

function finish_definition() {
    sub(/;$/, "", body)
    if (kind == "fragment") {
        definition[call_name(name)] = body
        signature[call_name(name)] = call_arguments(name)
    } else if (kind == "name" && is_target) {
        print "#define SQL_" toupper(name) " " c_string(expand(body))
    }
    kind = body = ""
    parameter_count = split("", parameter)
}

BEGIN {
    count = split(ENVIRON["constants"], lines, "\n")
    for (n = 1; n <= count; n++) {
        name = substr(lines[n], 1, index(lines[n], " ") - 1)
        value = substr(lines[n], length(name) + 2)
        sub(/^(JOBQ_?|PG)_/, "", name)
        if (name in definition && definition[name] != value)
            is_ambiguous[name] = 1
        definition[name] = value
    }
}

FNR == 1 {
    finish_definition()
    is_target = FILENAME == target
}

is_target && target !~ /\/queries\// {
    location = FILENAME ":" FNR
    sub(/^ *--.*/, "")
    print c_string(expand_names($0, "[{][A-Za-z][A-Za-z0-9_]*[}]"), "\\n")
    next
}

/^-- (name|fragment|constant): / {
    finish_definition()
    location = FILENAME ":" FNR
    kind = substr($2, 1, length($2) - 1)
    name = trim(substr($0, index($0, ":") + 1))
    if (kind == "constant") {
        if ($3 in definition)
            fail($3 " is already defined")
        definition[$3] = trim(substr($0, index($0, "=") + 1))
        if (is_target)
            print "#define SQL_" $3 " " definition[$3]
    }
    next
}

/^-- params: / {
    count = split_list(substr($0, index($0, ":") + 1), names)
    for (n = 1; n <= count; n++)
        parameter[":" names[n]] = ++parameter_count
    next
}

{
    # Keeps the text up to the first "--" that is outside quotes.
    match($0, /^([^\047-]|\047[^\047]*\047|-[^\047-]|-\047[^\047]*\047|-$)*/)
    line = trim(substr($0, 1, RLENGTH))
    if (line == "")
        next
    if (kind != "name" && kind != "fragment") {
        location = FILENAME ":" FNR
        fail("SQL outside a query or fragment")
    }
    body = body (body == "" || body ~ /\($/ || line ~ /^\)/ ? "" : " ") line
}

END {
    if (!failed)
        finish_definition()
}'

mkdir -p "$1"
output=$(cd "$1" && pwd)
shift
cd "$(dirname "$0")"

# shellcheck disable=SC2048 # The paths contain no spaces.
for file in ${*:-$(find driver -name '*.sql')}; do
    mkdir -p "$output/$(dirname "$file")"
    directory=${file%%/sql/*}
    [ -z "${EMBED_DRIVER:-}" ] || directory=driver/$EMBED_DRIVER
    if [ "$directory" != "${previous:-}" ]; then
        constants=$(sh ./embed-constants.sh "${directory#driver/}")
        previous=$directory
    fi
    common=$directory/sql/queries/common.sql
    if [ "$common" = "$file" ]; then common=/dev/null; fi
    case $directory in driver/pgsql) marker='$' ;; *) marker='?' ;; esac
    includes=$(sed -n "s|^-- include: |$directory/sql/queries/|p" "$file")
    # shellcheck disable=SC2086 # The paths contain no spaces.
    constants=$constants awk -v marker="$marker" -v target="$file" "$compile" \
        "$common" $includes "$file" >"$output/$file.tmp"
    mv "$output/$file.tmp" "$output/$file.inc"
done
