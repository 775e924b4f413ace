# SPDX-License-Identifier: MIT
# Shared helpers of ./dev: messages, logged steps and spelling suggestions. Progress goes to stderr so that it does not
# mix with the output of programs that ./dev runs.
# shellcheck shell=bash

say() { echo "$*"; }
note() { echo "dev: $*" >&2; }
die() {
    echo "dev: $*" >&2
    exit 1
}
die_usage() {
    echo "dev: $*" >&2
    exit 2
}

# one_of KIND LIST ARGUMENT...: exits with a usage error unless every argument is in the list
one_of() {
    local kind=$1 allowed=$2 word
    shift 2
    for word; do
        [[ " $allowed " == *" $word "* ]] || die_usage "unknown $kind \"$word\" (allowed: $allowed)"
    done
}

# need_clone: requires a git clone, because releases are built from the tracked files
need_clone() {
    local error
    [ -e "$ROOT/.git" ] ||
        die "$ROOT is not a git clone; releases are built from the files that git tracks (to build a source release, run ./configure && make)"
    error=$(git -C "$ROOT" log -1 --format=%ct 2>&1) || die "git cannot read $ROOT: $error"
}

# step DESCRIPTION LOG COMMAND...: prints DESCRIPTION, logs the command's output and shows the end of the log on failure.
# While the command runs, it reports the progress every ten seconds. PROGRESS may name a function that prints it, given
# the log. The default is the log's last line.
step() {
    local description=$1 log=$2
    shift 2
    note "$description"
    mkdir -p "$(dirname "$log")"
    # Nothing is written to the pipe. It closes when the command ends.
    (set -o pipefail && { "$@" >"$log" 2>&1 </dev/null || exit; } | report_progress "$log") && return
    tail -n 40 "$log" >&2
    die "failed: $description (complete log: $log)"
}

report_progress() {
    local start=$SECONDS
    # A status above 128 means that the time is up.
    while read -rt "${PROGRESS_SECONDS:-10}"; (($? > 128)); do
        note "  $((SECONDS - start)) s: $("${PROGRESS:-last_line}" "$1")"
    done
}

last_line() { grep -a . "$1" | tail -n 1 | cut -c 1-100; }

# safe_path DIRECTORY: prints the directory, or a symbolic link to it if its path contains a character (such as a space)
# that configure, phpize or LD_LIBRARY_PATH cannot handle. The link's path is saved in build/ because build products
# refer to it. If the link is missing or the directory has moved, everything is rebuilt.
safe_path() {
    local link record=$1/build/.link
    [[ $1 == *[[:space:]\"\#\$\&\'\`\\:\;]* ]] || { echo "$1"; return; }
    link=$(cat "$record" 2>/dev/null || true)
    if [ -z "$link" ] || [ "$(readlink "$link")" != "$1" ]; then
        rm -rf "$1/build"
        mkdir -p "$1/build"
        link=$(mktemp -d)/jobqueue
        ln -s "$1" "$link"
        echo "$link" >"$record"
    fi
    echo "$link"
}

# nearest WORD CANDIDATE...: the candidate with the smallest edit distance
nearest() {
    local word=$1
    shift
    printf '%s\n' "$@" | awk -v a="$word" '
        function min(x, y) { return x < y ? x : y }
        function distance(a, b,    i, j, d) {
            for (i = 0; i <= length(a); i++) d[i, 0] = i
            for (j = 0; j <= length(b); j++) d[0, j] = j
            for (i = 1; i <= length(a); i++)
                for (j = 1; j <= length(b); j++)
                    d[i, j] = min(min(d[i-1, j], d[i, j-1]) + 1,
                                  d[i-1, j-1] + (substr(a, i, 1) != substr(b, j, 1)))
            return d[length(a), length(b)]
        }
        { n = distance(a, $0); if (NR == 1 || n < best) { best = n; word = $0 } }
        END { print word }'
}
