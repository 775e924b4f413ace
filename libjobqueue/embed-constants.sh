#!/bin/sh
# SPDX-License-Identifier: MIT
# Usage: embed-constants.sh DRIVER
#
# Prints the C constants that a driver's SQL or Lua can use, one "NAME VALUE" per line. This lets a
# value that C also needs be defined only in its C header. embed-sql.sh and embed-lua.sh call it.
#
# It reads the public headers and those in driver/ and its folders interface/, common/, sql/, store/
# and DRIVER/, whose own subdirectories come last. It prints the error codes, and the enumerators
# and macros whose names start with JOBQ_, PG_ or RDS_. A value must be a decimal integer, a letter,
# an earlier constant, or the sum or product of two of those. Other constants are omitted, so using
# one is a build error.
#
# JOBQ__REASON_CASES is derived from JOBQ__REASON_LIST. It is the SQL "WHEN number THEN 'name' ..."
# for every reason why a job can be dead.
set -eu
export LC_ALL=C
cd "$(dirname "$0")"

# shellcheck disable=SC2046 # The paths contain no spaces.
awk '
# Returns "" if the value is unknown. Literals stay strings, because awk rounds large numbers.
function evaluate(expression,    terms) {
    gsub(/^ +| +$/, "", expression)
    if (expression ~ /^INT64_C\([0-9]+\)$/)
        return substr(expression, 9, length(expression) - 9)
    if (expression ~ /^(0|-?[1-9][0-9]*|\047[A-Za-z]\047)$/)
        return expression
    if (split(expression, terms, " ") != 3)
        return expression in value ? value[expression] : ""
    return calculate(evaluate(terms[1]), terms[2], evaluate(terms[3]))
}

function calculate(left, operator, right,    result) {
    if (left !~ /[0-9]$/ || right !~ /[0-9]$/ || operator !~ /^[+*]$/)
        return ""
    result = operator == "+" ? left + right : left * right
    # The bounds are 2 to the power of 31. Some builds of BusyBox awk cannot compute powers.
    return result > -2147483648 && result < 2147483648 ? result "" : ""
}

function define(name, result) {
    if (result != "" && name ~ /^(JOBQ|PG|RDS)_[A-Z0-9_]+$/)
        print name, value[name] = result
}

function define_enumerators(list,    items, count, i, at, name, result) {
    count = split(list, items, ",")
    result = "-1"
    for (i = 1; i <= count; i++) {
        at = index(items[i], "=")
        result = at ? evaluate(substr(items[i], at + 1)) : calculate(result, "+", 1)
        name = at ? substr(items[i], 1, at - 1) : items[i]
        gsub(/ /, "", name)
        define(name, result)
    }
}

FILENAME == "core/record/reason.h" {
    if ($1 ~ /^X\([0-9]+,$/ && split($0, quoted, "\"") == 3)
        reasons = reasons " WHEN " (substr($1, 3) + 0) " THEN \047" quoted[2] "\047"
    next
}

# Removes comments.
{
    if (in_comment)
        $0 = "/*" $0
    gsub(/\/\*([^*]|\*+[^*\/])*\*+\//, " ")
    in_comment = sub(/\/\*.*/, "")
}

$1 ~ /^X\(JOBQ_E[A-Z]+,$/ { define(substr($1, 3, length($1) - 3), $2 + 0) } # JOBQ_ERROR_LIST
$1 == "#define" && NF == 3 { define($2, evaluate($3)) }

in_enum || /^(typedef )?enum [a-z_ ]*[{]/ {
    list = list " " $0
    in_enum = !/[}]/
    if (!in_enum) {
        gsub(/^[^{]*[{]|[}].*/, "", list)
        define_enumerators(list)
        list = ""
    }
}

END { print "JOBQ__REASON_CASES" reasons }
' $(find include -name '*.h' | sort) driver/interface/*.h driver/*.h driver/common/*.h \
    driver/sql/*.h driver/store/*.h "driver/$1"/*.h \
    $(find driver -path "driver/$1/*/*.h" | sort) core/record/reason.h
