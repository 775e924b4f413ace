# SPDX-License-Identifier: MIT
# PHPStan (level max) and Psalm (level 1) understand php-ext/stubs/jobqueue.php. They must accept stubs/right.php, and
# report exactly the lines of stubs/wrong.php that end in "// wrong". The first run installs both with Composer.
load ../../helpers

SAMPLES=$BATS_TEST_DIRNAME/stubs
STUB=$ROOT/php-ext/stubs/jobqueue.php
ANALYSERS=$ROOT/build/analysers

setup_file() { TEST_PHP_EXECUTABLE=$PHP "$ROOT/tools/composer-install" "$ANALYSERS" "$SAMPLES/composer.json"; }

setup() { cd "$BATS_TEST_TMPDIR"; }

# phpstan FILE and psalm FILE print one "FILE:LINE:message" line per finding.
phpstan() {
    printf 'parameters:\n  level: max\n  scanFiles: [%s]\n  tmpDir: cache\n' "$STUB" >phpstan.neon
    "$PHP" -d memory_limit=1G "$ANALYSERS/vendor/bin/phpstan" analyse -c phpstan.neon --no-progress --error-format=raw "$1"
}

psalm() {
    cat >psalm.xml <<END
<psalm errorLevel="1" findUnusedCode="false">
  <projectFiles><file name="$1"/></projectFiles>
  <stubs><file name="$STUB"/></stubs>
</psalm>
END
    "$PHP" -d memory_limit=1G "$ANALYSERS/vendor/bin/psalm" -c psalm.xml --no-progress --no-cache --threads=1 --output-format=text
}

assert_reports_marked_lines() {
    run ! "$1" "$SAMPLES/wrong.php"
    sed -n 's/^.*wrong\.php:\([0-9]*\):.*/\1/p' <<<"$output" | sort -nu >reported
    grep -n '// wrong$' "$SAMPLES/wrong.php" | cut -d: -f1 | diff - reported
}

@test "the stub declares every class, method and parameter of the extension" {
    "$PHP" -d "extension=$EXTENSION" "$SAMPLES/compare.php" "$STUB"
}

@test "PHPStan accepts correct code" { phpstan "$SAMPLES/right.php"; }
@test "PHPStan reports each incorrect line" { assert_reports_marked_lines phpstan; }
@test "Psalm accepts correct code" { psalm "$SAMPLES/right.php"; }
@test "Psalm reports each incorrect line" { assert_reports_marked_lines psalm; }
