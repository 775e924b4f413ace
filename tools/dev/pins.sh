# SPDX-License-Identifier: MIT
# ./dev pins installs the latest versions of the dependencies of the tests and linters, and records them.
# shellcheck shell=bash

update_pins() {
    local directory
    export JOBQUEUE_UPDATE_PINS=1 TEST_PHP_EXECUTABLE=$PHP
    install_linters
    install_mkdocs
    install_zig
    install_frameworks
    install_frameworks_php
    install_frameworks_django52
    "$ROOT/integrations/laravel/tests/install-app" "$BUILD"
    LARAVEL_VERSION=13 TEST_PHP_EXECUTABLE=$BUILD/frameworks-php/bin/php "$ROOT/integrations/laravel/tests/install-app" "$BUILD"
    LARAVEL_VERSION=13 TEST_PHP_EXECUTABLE=$BUILD/frameworks-php/bin/php "$ROOT/integrations/laravel/tests/horizon/install-app" "$BUILD"
    "$ROOT/integrations/symfony/tests/install-app" "$BUILD"
    "$ROOT/tools/composer-install" "$BUILD/tracing" "$ROOT/tests/applications/frameworks/tracing/composer.json"
    "$ROOT/tools/composer-install" "$BUILD/symfony-job-data" "$ROOT/tests/applications/frameworks/job_data/symfony/composer.json" "$ROOT"/integrations/{composer,symfony}
    "$ROOT/tools/composer-install" "$BUILD/analysers" "$ROOT/tests/release/package/stubs/composer.json"
    "$ROOT/tests/release/examples/install-shop" "$BUILD/shop"
    command -v npm >/dev/null || need_packages node
    for directory in . tests/performance/bench/peers tests/interfaces/dashboard; do
        (cd "$ROOT/$directory" && npm update --package-lock-only --ignore-scripts --no-audit --no-fund)
    done
}
