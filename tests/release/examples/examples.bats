# SPDX-License-Identifier: MIT
# Runs the C, PHP and Python programs in examples/ the way their comments describe.
load ../../helpers

EXAMPLES=$ROOT/examples
JOB_ID='^[0-9a-f-]{36}$'

setup() {
    cd "$BATS_TEST_TMPDIR"
    export JOBQUEUE_DSN=sqlite:$PWD/queue.db
    export PYTHONPATH=$PYTHON_PACKAGE:$EXAMPLES/python PYTHONDONTWRITEBYTECODE=1
}

teardown() { [ -z "${server:-}" ] || kill "$server"; }

php() { timeout 60 "$PHP" -d "extension=$EXTENSION" "$@"; }
python() { timeout 60 "$PYTHON" "$@"; }

# serve COMMAND...: starts a web server on a free port, and sets $url from the first line that it prints.
serve() {
    "$@" >server.log 2>&1 3>&- &
    server=$!
    retry_until grep -q 'http://' server.log
    url=$(grep -om 1 'http://[0-9a-z.:]*' server.log)
}

@test "C: work runs the job from push" {
    run -0 "$BUILD/examples/c/push" "$JOBQUEUE_DSN" 7
    output_matches "$JOB_ID"
    run -0 timeout 60 "$BUILD/examples/c/work" "$JOBQUEUE_DSN"
    output_matches '^sending invoice 7$'
}

@test "PHP: artisan lists and runs the jobs from push.php" {
    run -0 php "$EXAMPLES/php/push.php"
    output_matches "$JOB_ID"
    run -0 php "$EXAMPLES/php/artisan" stats
    output_matches '^default +4 '
    run -0 php "$EXAMPLES/php/artisan" work --queue=mail --stop-when-empty
    output_matches '^invoice 17, due 2026-12-24, by mail \(attempt 1\)$'
    run -0 php "$EXAMPLES/php/artisan" work --queue=default --processes=2 --stop-when-empty
    output_matches '^thumbnail of dog3.jpg, 640 pixels wide$'
}

@test "PHP: worker.php is a valid bootstrap file" {
    run -0 php -r 'exit(JobQueue\Console::run($argv));' -- \
        work --bootstrap="$EXAMPLES/php/worker.php" --queue=mail,default --stop-when-empty
    output_matches '^Ran 0 jobs$'
}

@test "Python: manage.py and python -m jobqueue run the jobs from push.py, aio.py and web.py" {
    run -0 python "$EXAMPLES/python/push.py"
    output_matches "$JOB_ID"
    run -0 python "$EXAMPLES/python/aio.py" 10
    output_matches '^10 pushed, 14 ready$'

    serve "$PYTHON" "$EXAMPLES/python/web.py" 0
    job=$(curl -sS -X POST "$url/invoices/99" | python -c 'import json, sys; print(json.load(sys.stdin)["job"])')
    run -0 curl -sS "$url/jobs/$job"
    output_matches '"state": "ready"'

    run -0 python "$EXAMPLES/python/manage.py" stats
    output_matches '^mail +2 '
    run -0 python "$EXAMPLES/python/manage.py" work --queue=mail --stop-when-empty
    output_matches '^invoice 17, due 2026-12-24, by mail \(attempt 1\)$'
    run -0 python -m jobqueue work --app=shop.jobs:worker --queue=default --processes=2 --stop-when-empty-for=1
    output_matches '^rates: EUR 1.50, CHF 1.50$'
}
