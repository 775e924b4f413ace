# SPDX-License-Identifier: MIT
#
# The work command of the PHP console. Needs TEST_PHP_EXECUTABLE and JOBQUEUE_EXTENSION.

load helpers

# Copies the sample application to ./app and sets $PHP to the interpreter's command line.
install_app() {
    [[ -n ${TEST_PHP_EXECUTABLE:-} && -e ${JOBQUEUE_EXTENSION:-} ]] || skip 'no PHP extension'
    PHP=("$TEST_PHP_EXECUTABLE" -d "extension=$JOBQUEUE_EXTENSION" -d display_errors=stderr -d log_errors=0)
    cp -r "$BATS_TEST_DIRNAME/fixtures/php_app" app
    chmod -R u+w app
}

# Makes the test's store available only as the connection "shop".
use_named_connection() {
    export JOBQUEUE_DSN_SHOP=$JOBQUEUE_DSN
    unset JOBQUEUE_DSN
}

# check_reload SCRIPT ARGUMENT...
check_reload() {
    local started='Worker .* watching'
    install_app
    start_background "${PHP[@]}" "$@"
    wait_for_log "$started" 1
    push greet
    push lazy
    wait_for_log '^lazy 1'

    # A file that is included at startup.
    sed -i 's/greeting 1/greeting 2/' app/greet.php
    wait_for_log "$started" 2
    push greet
    push lazy
    wait_for_log '^greeting 2'
    wait_for_log 'Processed: lazy' 2

    # A class that is autoloaded by a job.
    sed -i 's/lazy 1/lazy 2/' app/Lazy.php
    wait_for_log "$started" 3
    push lazy
    wait_for_log '^lazy 2'

    # A syntax error is reported, and the worker starts again once it is fixed.
    echo '<?php function greet() { return 3' >app/greet.php
    wait_for_log 'waiting for a file change' 1
    log_contains 'greet.php on line'
    echo "<?php function greet() { return 'greeting 3'; }" >app/greet.php
    push greet
    wait_for_log '^greeting 3'

    # The same applies to a configuration error.
    sed -i 's/Queue()/Queue("nosuch:x")/' app/worker.php
    wait_for_log 'waiting for a file change' 2
    sed -i 's/Queue("nosuch:x")/Queue()/' app/worker.php
    wait_for_log "$started" 5

    kill -TERM "$PID"
    wait_for_exit 0
}

@test "work --bootstrap --reload restarts when a loaded file changes" {
    check_reload app/console.php work --bootstrap=app/worker.php --reload
}

@test "queue:listen restarts a worker created by the application" {
    check_reload app/artisan.php queue:listen
}

@test "a script that fails before it runs the command restarts when the failing file changes" {
    install_app
    start_background "${PHP[@]}" app/artisan.php work --reload
    wait_for_log 'Worker .* watching' 1
    echo '<?php syntax error' >app/new.php
    sed -i 's#^return #require __DIR__ . "/new.php";\n&#' app/worker.php
    wait_for_log 'waiting for a file change'
    echo '<?php' >app/new.php
    wait_for_log 'Worker .* watching' 2
}

@test "work CONNECTION --bootstrap selects the store and names it in events" {
    install_app
    use_named_connection
    push greet --dsn=shop
    capture 0 "${PHP[@]}" app/console.php work shop --bootstrap=app/worker.php --stop-when-empty
    assert_stdout_contains 'starting on shop' 'processed on shop' 'Ran 1 job'
    capture 0 "${PHP[@]}" app/console.php work memory: --bootstrap=app/worker.php --stop-when-empty
    assert_stdout_contains 'starting on default'
    capture 2 "${PHP[@]}" app/console.php work nowhere --bootstrap=app/worker.php
    assert_stderr_contains 'set JOBQUEUE_DSN_NOWHERE'
    refute_stdout_contains 'starting'
}

@test "work CONNECTION fails if the bootstrap file sets its own DSN" {
    install_app
    use_named_connection
    echo '<?php return new JobQueue\Worker(new JobQueue\Queue("memory:"));' >bootstrap.php
    capture 2 "${PHP[@]}" app/console.php work shop --bootstrap=bootstrap.php
    assert_stderr_contains 'uses a different connection, memory:'
}

@test "work CONNECTION switches the application's worker if its queue has no DSN" {
    install_app
    use_named_connection
    push greet --dsn=shop
    capture 0 "${PHP[@]}" app/artisan.php queue:work shop --stop-when-empty
    assert_stdout_contains 'processed on shop'
}

@test "a restart requested while the application is loading stops the worker (rule L2)" {
    install_app
    cat >bootstrap.php <<'END'
<?php
(new JobQueue\Queue())->restartWorkers();
return new JobQueue\Worker(new JobQueue\Queue());
END
    capture 0 timeout 60 "${PHP[@]}" app/console.php work --bootstrap=bootstrap.php
    assert_stdout_contains 'Stopping: restart requested'
}
