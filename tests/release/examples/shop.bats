# SPDX-License-Identifier: MIT
# Runs the commands of examples/php/shop/README.md, and checks that the guide shows that code.
load ../../helpers

setup_file() {
    TEST_PHP_EXECUTABLE=$PHP "$BATS_TEST_DIRNAME/install-shop" "$BUILD/shop"
    echo "extension=$EXTENSION" >"$SHARED/jobqueue.ini"
}

setup() {
    cd "$BUILD/shop"
    export PHP_INI_SCAN_DIR=${PHP_INI_SCAN_DIR:-}:$SHARED
}

teardown() { [ -z "${server:-}" ] || kill "$server"; }

@test "its PHPUnit tests pass" {
    run -0 "$PHP" vendor/bin/phpunit
    output_matches '^OK \(3 tests'
}

@test "PHPStan knows the extension's classes from the Composer package alone" {
    PHP_INI_SCAN_DIR=${PHP_INI_SCAN_DIR%:*}: "$PHP" vendor/bin/phpstan --no-progress --memory-limit=1G
}

@test "a request places an order, and the worker sends its invoice" {
    "$PHP" vendor/bin/jobqueue migrate
    "$PHP" -S 127.0.0.1:0 -t public >var/server.log 2>&1 3>&- &
    server=$!
    retry_until grep -q 'http://' var/server.log
    run -0 curl -sS -d email=ann@example.com -d cents=1250 "$(grep -om 1 'http://[0-9.:]*' var/server.log)"
    output_matches '^Order 1 is placed'

    "$PHP" vendor/bin/jobqueue work --stop-when-empty
    grep -q 'Mail to ann@example.com: Invoice 1: 1250 cents' var/shop.log
    [ "$(ls public)" = index.php ]
}

@test "every line of code in the guide is in the example" {
    # shellcheck disable=SC2016 # Markdown's backticks
    sed -n '/^```php not-run/,/^```$/{/^```/d; /^<?php/d; p}' "$ROOT/doc/frameworks/php.md" >var/guide
    [ -s var/guide ]
    run -1 grep -vxFf <(cat jobqueue.php src/* tests/*) var/guide
}
