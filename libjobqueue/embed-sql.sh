#!/bin/sh
# SPDX-License-Identifier: MIT
# Usage: embed-sql.sh OUTPUT_DIRECTORY [FILE...]
#
# Converts SQL files to C string literals. Each FILE is relative to the directory of this script
# and is written to OUTPUT_DIRECTORY/FILE.inc. The default is every .sql file of every driver.
# All builds put OUTPUT_DIRECTORY on the include path, so that a driver can write:
#
#     static const char schema[] =
#     #include "driver/pgsql/sql/schema.sql.inc"
#         ;
#
# Lines that contain only a comment become empty lines, which preserves line numbers.
set -eu
mkdir -p "$1"
output=$(cd "$1" && pwd)
shift
cd "$(dirname "$0")"

for file in ${*:-$(find driver -name '*.sql')}; do
    mkdir -p "$output/$(dirname "$file")"
    # Question marks are escaped because they could form trigraphs.
    LC_ALL=C sed -e 's/^ *--.*//' -e 's/[\\"?]/\\&/g' -e 's/.*/"&\\n"/' "$file" >"$output/$file.tmp"
    mv "$output/$file.tmp" "$output/$file.inc"
done
