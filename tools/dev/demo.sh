# SPDX-License-Identifier: MIT
# ./dev demo: jobs pushed from PHP and C into one SQLite file and processed by Python, then the reverse, one flow
# with members in both languages, and a job with steps that is killed midway. With --dashboard, it shows the dashboard instead.
# shellcheck shell=bash

demo() {
    local directory dsn php python pushed=11 runs jobs remaining flow order
    directory=$(mktemp -d)
    # shellcheck disable=SC2064 # expand the directory name now
    trap "rm -rf '$directory'" EXIT
    dsn=sqlite:$directory/demo.db
    php=("$PHP" -d "extension=$(php_extension)" "$ROOT/tools/dev/demo.php")
    python=("$PYTHON" -B "$ROOT/tools/dev/demo.py")
    LD_LIBRARY_PATH=$(library_path)
    PYTHONPATH=$(python_path)
    export LD_LIBRARY_PATH PYTHONPATH

    say "== 1. PHP pushes jobs into $dsn"
    "${php[@]}" push "$dsn"
    say
    say "== 2. The C program pushes one more into the same file"
    "$BUILD/.libs/jobqueue" push greeting '{"to": "the C program"}' --dsn="$dsn"
    say
    say "== 3. Queue statistics"
    "$BUILD/.libs/jobqueue" stats --dsn="$dsn"
    say
    say "== 4. A Python worker with two processes runs them (one job fails on its first attempt, on purpose)"
    "${python[@]}" work "$dsn" "$directory/ledger"
    say
    say "== 5. The reverse: Python pushes jobs"
    "${python[@]}" push "$dsn"
    say
    say "== 6. A PHP worker with two processes runs them"
    "${php[@]}" work "$dsn" "$directory/ledger"
    say
    say "== 7. PHP creates a flow: two Python jobs, a PHP job that waits for their results, and a Python callback"
    flow=$("${php[@]}" flow "$dsn")
    "${python[@]}" flow-work "$dsn"
    "${php[@]}" flow-work "$dsn"
    "${python[@]}" flow-work "$dsn"
    "$BUILD/.libs/jobqueue" flows --dsn="$dsn"
    say
    [ "$("${php[@]}" flow-result "$dsn" "$flow")" = "done 10" ] || die "demo: the flow did not count 10 words"
    say "== 8. A PHP job with steps is killed midway. It continues, calls a Python job and waits for a signal"
    order=$("${php[@]}" order "$dsn")
    "${php[@]}" order-work "$dsn" "$directory/steps"
    "${python[@]}" flow-work "$dsn"
    "${php[@]}" order-work "$dsn" "$directory/steps"
    say "  The C program sends the signal"
    "$BUILD/.libs/jobqueue" signal "$order" collected '"Ada"' --quiet --dsn="$dsn"
    "${php[@]}" order-work "$dsn" "$directory/steps"
    say
    "$BUILD/.libs/jobqueue" show "$order" --dsn="$dsn"
    say
    [ "$("${php[@]}" order-result "$dsn" "$order")" = "Ada collected label-42" ] || die "demo: the order was not shipped"
    [ "$(xargs <"$directory/steps")" = "charge pack-1 pack-2 pack-3 pack-4" ] || die "demo: a step was lost or ran twice"
    runs=$(wc -l <"$directory/ledger")
    jobs=$(sort -u "$directory/ledger" | wc -l)
    remaining=$("${php[@]}" remaining "$dsn")
    [ "$runs" = "$pushed" ] && [ "$jobs" = "$pushed" ] && [ "$remaining" = 0 ] ||
        die "demo: $pushed jobs were pushed, $jobs were completed in $runs runs, and $remaining remain"
    say "== Done: $pushed jobs pushed from PHP, C and Python, each completed exactly once, one flow, and one job with steps. The queues are empty."
}

# demo_dashboard: runs the shop in examples/python/traffic and serves the dashboard, until it is interrupted.
demo_dashboard() {
    local directory work=("$PYTHON" -B -m jobqueue work --app=traffic.jobs:worker --drain=1 --lease=9)
    directory=$(mktemp -d)
    # shellcheck disable=SC2064 # expand the directory name now
    trap "kill \$(jobs -p) 2>/dev/null || true; wait; rm -rf '$directory'" EXIT
    trap 'exit 0' INT TERM
    LD_LIBRARY_PATH=$(library_path)
    PYTHONPATH=$(python_path):$ROOT/examples/python
    export LD_LIBRARY_PATH PYTHONPATH JOBQUEUE_DSN=sqlite:$directory/shop.db

    "$BUILD/.libs/jobqueue" migrate --quiet
    "${work[@]}" --name=shop --queue=default,mail,webhooks --processes=4 >"$directory/shop.log" 2>&1 &
    "${work[@]}" --name=media --queue=media,reports --processes=3 >"$directory/media.log" 2>&1 &
    "$PYTHON" -B -m traffic &
    say "Two workers are running the jobs of a simulated shop. Their logs are in $directory."
    say "Open the URL below. The charts gain a point every minute. Press Ctrl-C to stop."
    "$BUILD/.libs/jobqueue" serve --listen=127.0.0.1:0 --assets="$ROOT/dashboard/dist" &
    wait $!
}
