# SPDX-License-Identifier: MIT
# The Composer package gives an application vendor/bin/jobqueue, which runs its worker and the other commands.
# $SHARED is a temporary directory that all tests of this file use.
load ../../helpers

export COMPOSER_ALLOW_SUPERUSER=1 COMPOSER_HOME=$SHARED/home COMPOSER_DISABLE_NETWORK=1
unset JOBQUEUE_DSN
APP="$SHARED/an application"

jobqueue() { PATH=$SHARED/bin:$PATH "$APP/vendor/bin/jobqueue" "$@"; }

setup_file() {
    # The launcher finds this PHP through `#!/usr/bin/env php`.
    write_script "$SHARED/bin/php" "exec '$PHP' -d extension='$EXTENSION' \"\$@\""
    mkdir -p "$APP/src"
    cat >"$APP/composer.json" <<END
{
    "repositories": [{"type": "path", "url": "$ROOT/integrations/composer"}],
    "require": {"jobqueue/jobqueue": "*@dev"},
    "autoload": {"psr-4": {"App\\\\": "src/"}}
}
END
    cat >"$APP/src/Greet.php" <<'END'
<?php
namespace App;

#[\JobQueue\AsJob('greet')]
final class Greet
{
    public function __construct(private string $name) {}

    public function handle(): void
    {
        echo "hello $this->name\n";
    }
}
END
    "$SHARED/bin/php" "$(command -v composer)" --working-dir="$APP" --no-interaction --quiet install
}

# The launcher must find the application's files from any working directory.
setup() {
    rm -f "$APP/jobqueue.php"
    cd /
}

# write_bootstrap FILE DATABASE: writes a file that returns the application's worker.
write_bootstrap() {
    cat >"$APP/$1" <<END
<?php
\$queue = new JobQueue\Queue('sqlite://' . __DIR__ . '/$2');
return (new JobQueue\Worker(\$queue, output: 'quiet'))->register(App\Greet::class);
END
}

@test "Composer installs the package without the extension" {
    cd "$BATS_TEST_TMPDIR"
    cp "$APP/composer.json" .
    # Load this machine's extensions, except for an installed jobqueue.
    mkdir ini
    find "$("$PHP" -r 'echo PHP_CONFIG_FILE_SCAN_DIR;')" -name '*.ini' ! -name '*jobqueue*' -exec cp {} ini/ \;
    run -0 env PHP_INI_SCAN_DIR="$PWD/ini" "$PHP" "$(command -v composer)" --no-interaction install
    [ -x vendor/bin/jobqueue ]
}

@test "the launcher reports a missing extension" {
    run -2 "$PHP" -n "$APP/vendor/jobqueue/jobqueue/bin/jobqueue" --version
    output_matches 'extension jobqueue is not loaded in this PHP.*pie install jobqueue/jobqueue-ext'
}

@test "the launcher prints the version" {
    run -0 jobqueue --version
    output_matches "^jobqueue $VERSION"
}

@test "work requires a bootstrap file" {
    run -2 jobqueue work
    output_matches '--bootstrap=FILE'
}

@test "a jobqueue.php that returns no worker is rejected" {
    echo '<?php return 7;' >"$APP/jobqueue.php"
    run -2 jobqueue stats
    output_matches 'an application/jobqueue.php" .*JobQueue.Worker'
}

@test "the commands use the worker and the store of jobqueue.php" {
    write_bootstrap jobqueue.php queue.db
    jobqueue push greet '{"name": "Ada"}'
    run -0 jobqueue work --stop-when-empty
    output_matches '^hello Ada$'
    run -0 jobqueue stats default --json
    output_matches '"ready": ?0'
    jobqueue failed
}

@test "work --bootstrap selects another file" {
    write_bootstrap jobqueue.php queue.db
    write_bootstrap other.php other.db
    jobqueue push --dsn="sqlite://$APP/other.db" greet '{"name": "Bob"}'
    run -0 jobqueue work --bootstrap="$APP/other.php" --stop-when-empty
    output_matches '^hello Bob$'
}

@test "a path repository that copies a package leaves nothing out" {
    for package in composer laravel symfony; do
        mkdir "$BATS_TEST_TMPDIR/$package"
        cd "$BATS_TEST_TMPDIR/$package"
        name=jobqueue/${package/composer/jobqueue}
        cat >composer.json <<END
{
    "repositories": [
        {"type": "path", "url": "$ROOT/integrations/*", "options": {"symlink": false}},
        {"packagist.org": false}
    ],
    "replace": {
        "laravel/framework": "*",
        "symfony/console": "*",
        "symfony/framework-bundle": "*",
        "symfony/messenger": "*",
        "symfony/security-csrf": "*"
    }
}
END
        "$PHP" "$(command -v composer)" --no-interaction --quiet require jobqueue/jobqueue:@dev "$name:@dev"
        [ ! -L "vendor/$name" ]
        diff -r -x tests "vendor/$name" "$ROOT/integrations/$package"
        "$PHP" -r 'require "vendor/autoload.php"; exit((int) !class_exists(JobQueue\Secret::class));'
        "$PHP" -r 'require "vendor/autoload.php"; exit((int) !class_exists(JobQueue\Shared\HeldJobs::class));'
    done
}
