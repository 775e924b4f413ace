# SPDX-License-Identifier: MIT
# Runs the command of each Dockerfile in examples/docker with the development build.
# ./dev matrix routes builds the Debian images.
# bats file_tags=slow
load ../../helpers

setup() {
    export JOBQUEUE_DSN=sqlite:$BATS_TEST_TMPDIR/queue.db PATH=$BATS_TEST_TMPDIR:$PATH
    write_script "$BATS_TEST_TMPDIR/php" "exec '$PHP' -d 'extension=$EXTENSION' \"\$@\""
    write_script "$BATS_TEST_TMPDIR/python" "PYTHONPATH='$PYTHON_PACKAGE' exec '$PYTHON' -B \"\$@\""
}

teardown() {
    [ -n "${worker:-}" ] || return 0
    kill "$worker"
    wait "$worker" || true
}

# check_image LANGUAGE SYSTEM
check_image() {
    local dockerfile=$ROOT/examples/docker/$1-$2.Dockerfile command id
    read -ra command < <(sed -n 's/^CMD //p' "$dockerfile" | tr -d '[]",')
    cd "$ROOT/examples/$1"
    "${command[@]}" 3>&- &
    worker=$!
    id=$("$JOBQUEUE_BIN" push thumbnail.make '{"file": "cat.jpg", "width": 320}' --track)
    "$JOBQUEUE_BIN" wait "$id" --timeout=60
    kill -s "$(sed -n 's/^STOPSIGNAL //p' "$dockerfile")" "$worker"
    wait "$worker"
    worker=
}

@test "the command of each PHP image finishes a job, and exits with 0 on the stop signal" {
    check_image php debian
    check_image php alpine
}

@test "the command of each Python image finishes a job, and exits with 0 on the stop signal" {
    check_image python debian
    check_image python alpine
}
