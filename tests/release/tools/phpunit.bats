# SPDX-License-Identifier: MIT
# Runs the PHPUnit tests of the Composer package's testing trait.
load ../../helpers

@test "the PHPUnit trait passes its tests" {
    cd "$BATS_TEST_TMPDIR"
    run -0 "$PHP" -d extension="$EXTENSION" "$(command -v phpunit)" --do-not-cache-result --fail-on-risky --fail-on-warning \
        --bootstrap "$ROOT/integrations/composer/tests/autoload.php" "$ROOT/integrations/composer/tests"
    output_matches '^OK \('
}

@test "the types of the extension are the same without it" {
    cd "$ROOT/integrations/composer/tests"
    export JOBQUEUE_KEYS=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
    secret=$("$PHP" -n -r 'require "autoload.php"; echo JobQueue\Secret::of("password");')
    run -0 "$PHP" -d extension="$EXTENSION" describe_types.php "$secret"
    output_matches '"password"'
    diff <(echo "$output") <("$PHP" -n describe_types.php "$secret" && echo)
}

@test "without the extension, the trait records pushes and skips the tests that need more" {
    cd "$BATS_TEST_TMPDIR"
    run -0 "$PHP" "$(command -v phpunit)" --do-not-cache-result --fail-on-risky --fail-on-warning \
        --bootstrap "$ROOT/integrations/composer/tests/autoload.php" "$ROOT/integrations/composer/tests/RecordedPushesTest.php"
    output_matches '^\.{5}S{5} '
}
