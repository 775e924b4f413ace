#!/bin/sh
# SPDX-License-Identifier: MIT
# Usage: embed-lua.sh OUTPUT_DIRECTORY [SCRIPT]
#
# Converts the Lua scripts of the Redis driver to the rows of a C array, and writes them to
# OUTPUT_DIRECTORY/driver/redis/scripts.inc. Comments and indentation are removed. Given the
# absolute path of a SCRIPT that is not the driver's, it writes only that one, as a string literal.
#
# Redis scripts cannot load modules, so shared code is copied into each script. A file names the
# shared files that it uses:
#
#     --- @include "includes/streams"
#
# A shared file consists of top-level `local` definitions. Redis evaluates these again on every
# call, so a script receives only the definitions that it uses, each just before the first
# statement that needs it. A shared `local UPPER_CASE = literal` is replaced with its value
# instead, because Lua allows a script only 200 top-level local variables.
#
# A name that starts with JOBQ_ or RDS_ is a constant of the C headers (embed-constants.sh), and is
# replaced with its value.
set -eu
constants=$(sh "$(dirname "$0")/embed-constants.sh" redis)
mkdir -p "$1/driver/redis"
output=$(cd "$1/driver/redis" && pwd)/scripts.inc
cd "$(dirname "$0")/driver/redis/scripts"
export LC_ALL=C
is_array=$(($# == 1))
shift
[ $# -gt 0 ] || set -- [a-z]*.lua admin/*.lua coordinator/*.lua jobs/*.lua

constants=$constants awk -v is_array="$is_array" '
function fail(message) {
    print "embed-lua.sh: " message | "cat >&2"
    exit 1
}

# Stores the identifiers in a piece of Lua, without strings and field names, in the array `names`.
function identifiers(code, names) {
    gsub(/\047[^\047\n]*\047|"[^"\n]*"/, " ", code)
    gsub(/[.:][A-Za-z_][A-Za-z0-9_]*/, " ", code)
    return split(code, names, /[^A-Za-z0-9_]+/)
}

function replace_constants(code,    done, name) {
    while (match(code, /(JOBQ|RDS)_[A-Z0-9_]+/)) {
        name = substr(code, RSTART, RLENGTH)
        if (!(name in constant))
            fail(FILENAME ":" FNR ": unknown constant " name)
        done = done substr(code, 1, RSTART - 1) constant[name]
        code = substr(code, RSTART + RLENGTH)
    }
    return done code
}

# Replaces the names of shared literals, except in strings and field names.
function replace_literals(code,    done, token) {
    while (match(code, /\047[^\047]*\047|"[^"]*"|[.:]?[A-Za-z_][A-Za-z0-9_]*/)) {
        token = substr(code, RSTART, RLENGTH)
        if (token in literal)
            token = "(" literal[token] ")"
        done = done substr(code, 1, RSTART - 1) token
        code = substr(code, RSTART + RLENGTH)
    }
    return done code
}

# Records the names that a `local` statement defines. Shared names must be unique.
function define(statement, line,    names, count, i) {
    sub(/^local (function )?/, "", line)
    sub(/ *[=(].*/, "", line)
    count = split(line, names, /, */)
    for (i = 1; i <= count; i++)
        if (names[i] in definition)
            fail(FILENAME ": " names[i] " is already defined in " file_of[definition[names[i]]])
        else if (FILENAME ~ /^includes/)
            definition[names[i]] = statement
}

# Prints a statement as C string literals, after the shared definitions that it needs.
function emit(statement, script,    names, count, i, needed, lines) {
    emitted[statement] = script
    count = identifiers(source[statement], names)
    for (i = 1; i <= count; i++) {
        if (!(names[i] in definition))
            continue
        needed = definition[names[i]]
        if (!((file_of[statement], file_of[needed]) in includes))
            fail(file_of[statement] " uses " names[i] " but does not include " file_of[needed])
        if (emitted[needed] != script && !(names[i] in literal))
            emit(needed, script)
    }
    count = split(source[statement], lines, "\n")
    for (i = 1; i < count; i++) {
        lines[i] = replace_literals(lines[i])
        gsub(/[\\"?]/, "\\\\&", lines[i])
        print "    \"" lines[i] "\\n\""
    }
}

function script_id(path) {
    sub(/.*\//, "", path)
    sub(/\.lua$/, "", path)
    return "RDS_SCRIPT_" toupper(path)
}

BEGIN {
    count = split(ENVIRON["constants"], rows, "\n")
    for (n = 1; n <= count; n++)
        if (split(rows[n], words, " ") == 2)
            constant[words[1]] = words[2]
}

FNR == 1 { includes[FILENAME, FILENAME] = 1 }
/^--- @include / { split($0, quoted, "\""); includes[FILENAME, quoted[2] ".lua"] = 1 }
{ sub(/(^| +)--.*/, "") }
$0 == "" { next }

# An unindented line starts a top-level statement, unless it continues or closes a block.
!/^( |end$|else$|elseif |until |[})])/ { file_of[++statements] = FILENAME }
/^local / { define(statements, $0) }
FILENAME ~ /^includes/ && /^local [A-Z_]+ = ([0-9]+|\047[^\047 ]*\047)$/ { literal[$2] = $4 }
{ sub(/^ +/, ""); source[statements] = source[statements] replace_constants($0) "\n" }

END {
    for (statement = 1; statement <= statements; statement++) {
        script = file_of[statement]
        if (script ~ /^includes/)
            continue
        if (is_array && script != file_of[statement - 1])
            print "[" script_id(script) "] ="
        emit(statement, script)
        if (is_array && script != file_of[statement + 1])
            print ","
    }
}
' includes/*.lua "$@" >"$output.tmp"
mv "$output.tmp" "$output"
