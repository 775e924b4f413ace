# SPDX-License-Identifier: MIT
# The type checkers of ./dev lint: mypy, tsc and PHPStan.
# shellcheck shell=bash

python_types() (
    cd examples/python &&
        MYPYPATH=$ROOT/python-ext/src:. "$PYTHON" -m mypy --strict --enable-incomplete-feature=Unpack --cache-dir "$BUILD/mypy" -p jobqueue -p shop &&
        MYPYPATH=$ROOT/python-ext/src "$PYTHON" -m mypy --strict --enable-incomplete-feature=Unpack --cache-dir "$BUILD/mypy" ../assistant/embed.py
)

dashboard_types() ( cd dashboard && npm_install && npm run check )

# A copy keeps node_modules out of tests/.
browser_test_types() (
    mkdir -p "$BUILD/browser-types" && cd "$BUILD/browser-types" &&
        find . -mindepth 1 -maxdepth 1 ! -name node_modules -exec rm -r {} + &&
        cp -R "$ROOT/tests/interfaces/dashboard/." . && npm_install && node_modules/.bin/tsc
)

# These applications provide PHPStan, and the frameworks that the code uses.
install_php_applications() {
    export TEST_PHP_EXECUTABLE=$PHP
    integrations/laravel/tests/install-app "$BUILD" && integrations/symfony/tests/install-app "$BUILD" &&
        tools/composer-install "$BUILD/tracing" tests/applications/frameworks/tracing/composer.json
}

# phpstan APPLICATION CONFIGURATION [FILE...]: without files, the configuration names them.
phpstan() (
    local cache=$BUILD/phpstan/${2//\//-} files=("${@:3}")
    mkdir -p "$cache" && cd "$BUILD/$1" &&
        "$PHP" -d sys_temp_dir="$cache" vendor/bin/phpstan analyse --no-progress --error-format=raw --memory-limit=1G \
            --configuration "$ROOT/$2" "${files[@]/#/$ROOT/}"
)

# Omits the directories that have a phpstan.neon, generated files, and the extension's stubs, which have no code.
php_scripts() {
    linted '*.php' ':!integrations/'{composer/src,laravel/src,symfony/src,symfony/config} ':!examples/php/shop' \
        ':(exclude,attr:linguist-generated)' ':!php-ext/classes/stubs'
    linted_scripts php
}

# shellcheck disable=SC2046 # word splitting is intended
check_types() {
    lint_step mypy python_types
    lint_step tsc-dashboard dashboard_types
    lint_step tsc-tests browser_test_types
    lint_step composer-install install_php_applications
    lint_step phpstan-composer phpstan tracing integrations/composer/phpstan.neon
    lint_step phpstan-laravel phpstan laravel-12 integrations/laravel/phpstan.neon
    lint_step phpstan-symfony phpstan symfony-7 integrations/symfony/phpstan.neon
    lint_step phpstan-scripts phpstan laravel-12 tools/check/scripts.neon $(php_scripts)
    lint_step phpstan-phpt phpstan tracing tools/check/phpt.neon $(linted '*.phpt' 'phpt/*.inc')
    [ "$LINT_FAILED" = 0 ]
}
