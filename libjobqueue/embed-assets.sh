#!/bin/sh
# SPDX-License-Identifier: MIT
# Usage: embed-assets.sh OUTPUT_DIRECTORY
#
# Converts the server's static files to the rows of a C array, and writes them to
# OUTPUT_DIRECTORY/server/assets.inc. The files are the OpenAPI description and, if
# tools/compile/dashboard has built it, the dashboard.
set -eu
export LC_ALL=C
library=$(dirname "$0")
output=$1/server/assets.inc
mkdir -p "$1/server"

# embed URL_PATH FILE
embed() {
    [ -f "$2" ] || return 0
    printf '{"%s", ""\n' "$1"
    od -An -v -to1 "$2" | sed 's/ *$//; s/  */\\/g; s/.*/"&"/'
    printf ', %d},\n' "$(($(wc -c <"$2")))"
}

{
    embed /api/openapi.json "$library/server/openapi.json"
    for file in "$library"/../dashboard/dist/*; do
        embed "/${file##*/}" "$file"
    done
} >"$output.tmp"
mv "$output.tmp" "$output"
