# SPDX-License-Identifier: MIT
# The PECL package is reproducible and valid, installs offline, and works in a PHP without other extensions.
# $SHARED is a temporary directory that all tests of this file use.
load helpers

INSTALLED=$SHARED/ext/jobqueue.so

setup_file() {
    PACKAGE=$(echo "$(release_dir php)"/jobqueue-*.tgz)
    export PACKAGE
    private_pecl "$SHARED"
    MAKEFLAGS=-j$(nproc) "$SHARED/bin/pecl" install --offline -n "$PACKAGE"
}

setup() { cd "$BATS_TEST_TMPDIR"; }

bare_php() { "$PHP" -n -d "extension=$INSTALLED" "$@"; }

@test "the packages are reproducible" {
    TZ=Asia/Tokyo "$ROOT/tools/package/php" .
    diff -r "${PACKAGE%/*}" .
}

# ./dev matrix compiles this archive.
@test "PIE's archive is named after the tag, and its build path embeds the dashboard's pages" {
    tar xzf "${PACKAGE%/*}/php_jobqueue-v$VERSION-src.tgz" --strip-components=1
    cd "$("$PHP" -r 'echo json_decode(file_get_contents("composer.json"))->{"php-ext"}->{"build-path"};')"
    "$PHPIZE"
    ./configure --with-php-config="$PHP_CONFIG"
    grep -qF '"/app.js"' embedded/server/assets.inc
}

@test "the package contains every source file" {
    tar tzf "$PACKAGE" | sed 's,^[^/]*/,,' | grep '\.[ch]$' | sort >packaged
    git -C "$ROOT" ls-files -co --exclude-standard 'php-ext/*.[ch]' 'libjobqueue/*.[ch]' |
        sed 's,^php-ext/,,' | sort | diff packaged -
}

# The release date is that of the last commit, so PEAR warns about it on any later day.
assert_valid_package() {
    run -0 pecl package-validate "$1"
    date_warnings=$(grep -c 'Release Date ".*" is not today' <<<"$output" || true)
    output_matches "^Validation: 0 error\(s\), $date_warnings warning\(s\)$"
}

@test "PEAR validates the package" { assert_valid_package "$PACKAGE"; }

@test "PEAR validates the package of a release candidate" {
    cp -a "$ROOT"/{tools,libjobqueue} .
    ln -s "$ROOT"/{dashboard,php-ext,phpt,tests,composer.json,LICENSE,*.md} .
    sed -i 's/JOBQ_VERSION ".*"/JOBQ_VERSION "1.2.3rc1"/' libjobqueue/include/jobqueue/version.h
    tools/package/php dist
    assert_valid_package dist/jobqueue-*.tgz
}

@test "pecl has no questions to ask" {
    tar xzf "$PACKAGE" package.xml
    run -1 grep configureoption package.xml
}

@test "Composer validates composer.json" {
    composer --no-interaction --quiet validate --no-check-all --no-check-publish "$ROOT/composer.json"
}

@test "php --ri and phpinfo() list the drivers" {
    run -0 bare_php --ri jobqueue
    output_matches '^Drivers => sqlite'
    run -0 bare_php -r 'phpinfo();'
    output_matches '^Drivers => sqlite'
}

@test "a job runs without pcntl or any other extension" {
    run -0 bare_php -r '
        $queue = new JobQueue\Queue("sqlite:queue.db");
        $queue->push("greet", ["name" => "Ada"]);
        exit((new JobQueue\Worker($queue, output: "quiet"))
            ->handle("greet", function ($job, $payload) { echo "hello $payload[name]\n"; })
            ->run(once: true));'
    output_matches '^hello Ada$'
}

@test "serve has the dashboard" {
    "$CHECK_SERVE" "$PHP" -n -d "extension=$INSTALLED" -r 'exit(JobQueue\Console::run($argv));' -- serve --dsn=sqlite:queue.db
}

@test "the extension exports only get_module" {
    [ "$(nm -D --defined-only "$INSTALLED" | awk '{ print $NF }')" = get_module ]
}

@test "the extension is hardened" { "$BATS_TEST_DIRNAME/check-hardening" "$INSTALLED"; }

@test "loading the extension twice is harmless" {
    run -0 bare_php -d "extension=$INSTALLED" -r 'echo (new JobQueue\Queue("memory:"))->push("x") ? "works" : "";'
    output_matches 'already loaded'
    output_matches 'works'
}

@test "jobs run with the opcache JIT enabled" {
    run -0 bare_php -d zend_extension=opcache -d opcache.enable_cli=1 -d opcache.jit=tracing -d opcache.jit_buffer_size=16M -r '
        if (!opcache_get_status()["jit"]["on"]) exit(3);
        $queue = new JobQueue\Queue("sqlite:jit.db");
        foreach (range(1, 300) as $n) $queue->push("add", ["n" => $n]);
        $sum = 0;
        (new JobQueue\Worker($queue, processes: 0, output: "quiet"))
            ->handle("add", function ($job, $payload) use (&$sum) { $sum += $payload["n"]; })
            ->run(stopWhenEmpty: true);
        echo $sum, "\n";
        exit((new JobQueue\Worker($queue, processes: 2, output: "quiet"))->handle("add", fn () => null)->run(stopWhenEmpty: true));'
    output_matches '^45150$'
}
