# SPDX-License-Identifier: MIT
# The Composer packages are complete without this repository: an unprivileged user installs their archives into a new
# application and finishes a job. The frameworks come from Packagist.
load helpers

setup_file() {
    RELEASE=$(release_dir composer)
    # Other users cannot enter the temporary directory of bats, or perhaps the build directory.
    ACCOUNT=$(mktemp -d /tmp/jobqueue-account-XXXXXX)
    export RELEASE ACCOUNT
    mkdir "$ACCOUNT"/{archives,ini,lib}
    cp "$RELEASE"/*.zip "$ACCOUNT/archives/"
    cp "$EXTENSION" "$BUILD"/.libs/libjobqueue.so.? "$ACCOUNT/lib/"
    echo "extension=$ACCOUNT/lib/jobqueue.so" >"$ACCOUNT/ini/jobqueue.ini"
    [ "$(id -u)" != 0 ] || chown -R nobody "$ACCOUNT"
}

teardown_file() { rm -rf "$ACCOUNT"; }

AS_USER=(env -u XDG_CACHE_HOME -u XDG_CONFIG_HOME HOME="${ACCOUNT:-}" COMPOSER_HOME="${ACCOUNT:-}/composer"
    COMPOSER_NO_INTERACTION=1 COMPOSER_NO_AUDIT=1 COMPOSER_NO_DEV=1 DIST="${ACCOUNT:-}/archives"
    PHP_INI_SCAN_DIR=":${ACCOUNT:-}/ini" LD_LIBRARY_PATH="${ACCOUNT:-}/lib")
[ "$(id -u)" != 0 ] || AS_USER=(setpriv --reuid=nobody --regid=nogroup --clear-groups "${AS_USER[@]}")

as_user() { "${AS_USER[@]}" "$@"; }

# follow_page NAME: follows the five-minute page in the application in the working directory.
follow_page() {
    "$ROOT/tests/release/package/follow-page" "$1" "${AS_USER[@]}"
    [ "$(ls vendor/jobqueue)" = $'jobqueue\n'"$1" ]
}

# offline_application: makes the working directory an application that has the frameworks in name only.
offline_application() {
    mkdir packages
    cat >composer.json <<'END'
{
    "repositories": [{"type": "artifact", "url": "packages"}, {"packagist.org": false}],
    "replace": {
        "laravel/framework": "*",
        "symfony/console": "*",
        "symfony/framework-bundle": "*",
        "symfony/messenger": "*",
        "symfony/security-csrf": "*"
    },
    "config": {"lock": true}
}
END
}

# add_archive NAME VERSION [MEMBERS]: adds a package to packages/ that has only a composer.json, with these further members.
add_archive() {
    "$PYTHON" -c 'import sys, zipfile; zipfile.ZipFile(sys.argv[1], "w").writestr("composer.json", sys.argv[2])' \
        "packages/composer-$1-$2.zip" "{\"name\": \"jobqueue/$1\", \"version\": \"$2\"${3:+, $3}}"
}

@test "the archives are reproducible" {
    TZ=Asia/Tokyo "$ROOT/tools/package/composer" "$BATS_TEST_TMPDIR/again"
    diff -r "$RELEASE" "$BATS_TEST_TMPDIR/again"
}

@test "each archive is valid, and has the licence, no tests, no symbolic links and no relative links" {
    for name in jobqueue laravel symfony; do
        unzip -q "$RELEASE/composer-$name-$VERSION.zip" -d "$BATS_TEST_TMPDIR/$name"
        cd "$BATS_TEST_TMPDIR/$name"
        composer --no-interaction --quiet validate --strict --no-check-version
        cmp LICENSE "$ROOT/LICENSE"
        [ ! -e tests ]
        [ -z "$(find . -type l)" ]
        [ $name != jobqueue ] || cmp polyfill-types.php "$ROOT/integrations/composer/polyfill-types.php"
        grep -qF "/blob/v$VERSION/doc/installation.md" README.md
        run -1 grep -P '\]\((?!#|https://)' README.md
    done
}

@test "Composer refuses an extension of another release series" {
    cd "$BATS_TEST_TMPDIR"
    echo '{"repositories": [{"packagist.org": false}], "config": {"platform": {"ext-jobqueue": "99.0.0"}}}' >composer.json
    composer config repositories.jobqueue artifact "$RELEASE"
    run ! composer --no-interaction require "jobqueue/jobqueue:$VERSION"
    output_matches 'conflicts with ext-jobqueue'
}

@test "an adapter refuses any other version of jobqueue/jobqueue" {
    local other=${VERSION%.*}.99
    cd "$BATS_TEST_TMPDIR"
    offline_application
    cp "$RELEASE"/*.zip packages/
    add_archive jobqueue "$other"
    for name in laravel symfony; do
        run ! composer --no-interaction require "jobqueue/jobqueue:$other" "jobqueue/$name:$VERSION"
        output_matches "jobqueue/$name .* requires jobqueue/jobqueue"
    done
}

@test "the commands of the upgrading page replace an adapter of 0.2.0, which was installed alone" {
    commands=$(sed -n '/^rm -f packages/,/^composer require/p' "$ROOT/doc/operations/upgrading.md")
    [[ $VERSION != *rc* ]] || commands=$(sed -E 's|jobqueue/\w+|&:@RC|g' <<<"$commands")
    for name in laravel symfony; do
        mkdir "$BATS_TEST_TMPDIR/$name"
        cd "$BATS_TEST_TMPDIR/$name"
        offline_application
        add_archive $name 0.2.0 '"conflict": {"jobqueue/jobqueue": "<0.2 || >=0.3"}'
        composer --no-interaction require --no-audit jobqueue/$name
        grep -qF '"0.2.0"' composer.lock

        DIST=$RELEASE COMPOSER_NO_INTERACTION=1 COMPOSER_NO_AUDIT=1 bash -ec "${commands//laravel/$name}"
        [ "$(grep -cF "\"version\": \"$VERSION\"" composer.lock)" = 2 ]
        "$PHP" -r 'require "vendor/autoload.php"; exit((int) !class_exists(JobQueue\Shared\HeldJobs::class));'
    done
}

@test "jobqueue/jobqueue finishes a job" {
    as_user mkdir "$ACCOUNT/plain"
    cd "$ACCOUNT/plain"
    as_user tee composer.json <<<'{}'
    as_user composer config repositories.jobqueue artifact "$ACCOUNT/archives"
    as_user composer require "jobqueue/jobqueue:$VERSION"
    [ "$(ls vendor/jobqueue)" = jobqueue ]
    cmp vendor/jobqueue/jobqueue/stubs/jobqueue.php "$ROOT/php-ext/stubs/jobqueue.php"
    cat >jobqueue.php <<'END'
<?php
return (new JobQueue\Worker(new JobQueue\Queue('sqlite:queue.db')))
    ->handle('greet', function ($job, $payload) { echo "hello $payload[name]\n"; });
END
    as_user vendor/bin/jobqueue push greet '{"name": "Ada"}'
    run -0 as_user vendor/bin/jobqueue work --stop-when-empty
    output_matches '^hello Ada$'
}

@test "the Laravel page leads from a new application to a finished job in the dashboard" {
    cd "$ACCOUNT"
    as_user composer create-project laravel/laravel laravel '^12.0'
    cd laravel
    follow_page laravel
}

@test "the Symfony page leads from a new application to a finished job in the dashboard" {
    as_user mkdir "$ACCOUNT/symfony"
    cd "$ACCOUNT/symfony"
    as_user sh <"$ROOT/tests/release/package/symfony-skeleton"
    follow_page symfony
}

@test "a split replaces the repository's files, can be repeated, and never moves a tag" {
    export GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.com
    cd "$BATS_TEST_TMPDIR"
    git init -q --bare --initial-branch=main split.git
    split() { "$ROOT/tools/release/split-composer" "$RELEASE/composer-$1-$VERSION.zip" "$PWD/split.git"; }
    split jobqueue
    split jobqueue
    [ "$(git -C split.git rev-list --count main)" = 1 ]
    run ! split laravel
    output_matches "the tag v$VERSION exists and differs"

    git -C split.git tag -d "v$VERSION"
    split laravel
    [ "$(git -C split.git rev-list --count main)" = 2 ]
    git -C split.git ls-tree -r --name-only "v$VERSION" | sort | diff - <(unzip -Z1 "$RELEASE/composer-laravel-$VERSION.zip" | sort)
}
