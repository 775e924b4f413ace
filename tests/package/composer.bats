# SPDX-License-Identifier: MIT
# Each Composer package is complete without this repository: an unprivileged user installs its archive into a new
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

as_user() {
    local unprivileged=()
    [ "$(id -u)" != 0 ] || unprivileged=(setpriv --reuid=nobody --regid=nogroup --clear-groups)
    "${unprivileged[@]}" env -u XDG_CACHE_HOME -u XDG_CONFIG_HOME HOME="$ACCOUNT" COMPOSER_HOME="$ACCOUNT/composer" \
        COMPOSER_NO_INTERACTION=1 PHP_INI_SCAN_DIR=":$ACCOUNT/ini" LD_LIBRARY_PATH="$ACCOUNT/lib" "$@"
}

# require_archive NAME: installs jobqueue/NAME into the application in the working directory.
require_archive() {
    as_user composer config repositories.jobqueue artifact "$ACCOUNT/archives"
    as_user composer require --update-no-dev --no-progress --no-audit "jobqueue/$1"
    [ "$(ls vendor/jobqueue)" = "$1" ]
}

# readme_block FILE FIRST_LINE: prints the code block that starts with this line.
readme_block() { sed -n "\\,^$2\$,,/^\`\`\`\$/p" "$1" | sed '/^```$/,$d'; }

@test "the archives are reproducible" {
    TZ=Asia/Tokyo "$ROOT/tools/package-composer" "$BATS_TEST_TMPDIR/again"
    diff -r "$RELEASE" "$BATS_TEST_TMPDIR/again"
}

@test "each archive is valid, and has the licence, no tests and no relative links" {
    for name in jobqueue laravel symfony; do
        unzip -q "$RELEASE/composer-$name-$VERSION.zip" -d "$BATS_TEST_TMPDIR/$name"
        cd "$BATS_TEST_TMPDIR/$name"
        composer --no-interaction --quiet validate --strict --no-check-version
        cmp LICENSE "$ROOT/LICENSE"
        [ ! -e tests ]
        grep -qF "/blob/v$VERSION/php-ext/README.md" README.md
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

@test "jobqueue/jobqueue finishes a job" {
    as_user mkdir "$ACCOUNT/plain"
    cd "$ACCOUNT/plain"
    as_user tee composer.json <<<'{}'
    require_archive jobqueue
    cat >jobqueue.php <<'END'
<?php
return (new JobQueue\Worker(new JobQueue\Queue('sqlite:queue.db')))
    ->handle('greet', function ($job, $payload) { echo "hello $payload[name]\n"; });
END
    as_user vendor/bin/jobqueue push greet '{"name": "Ada"}'
    run -0 as_user vendor/bin/jobqueue work --stop-when-empty
    output_matches '^hello Ada$'
}

@test "jobqueue/laravel finishes a job in a new Laravel application" {
    cd "$ACCOUNT"
    as_user composer create-project --no-install --no-scripts laravel/laravel laravel '^12.0'
    cd laravel
    as_user cp .env.example .env
    as_user touch database/database.sqlite
    require_archive laravel
    as_user php artisan key:generate
    as_user php artisan migrate --force
    as_user php artisan jobqueue:install
    cat >>routes/console.php <<'END'
Artisan::command('greet', function () {
    dispatch(function () { echo "hello Ada\n"; });
});
END
    as_user php artisan greet
    run -0 as_user php artisan jobqueue:work --stop-when-empty
    output_matches 'hello Ada'
}

@test "jobqueue/symfony finishes the job of its README in a new Symfony application" {
    as_user mkdir -p "$ACCOUNT"/symfony/{config/packages,src}
    cd "$ACCOUNT/symfony"
    as_user tee composer.json <<<'{"require": {"symfony/yaml": "*"}, "autoload": {"psr-4": {"App\\": "src/"}}}'
    require_archive symfony
    # Symfony Flex would create these three files, from recipes that are not on Packagist.
    cat >console.php <<'END'
<?php
require __DIR__ . '/vendor/autoload.php';
class Kernel extends Symfony\Component\HttpKernel\Kernel
{
    use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
}
exit((new Symfony\Bundle\FrameworkBundle\Console\Application(new Kernel('prod', false)))->run());
END
    cat >config/bundles.php <<'END'
<?php
return [
    Symfony\Bundle\FrameworkBundle\FrameworkBundle::class => ['all' => true],
    JobQueue\Symfony\JobQueueSymfonyBundle::class => ['all' => true],
];
END
    echo 'services: {App\: {resource: ../src/, autowire: true, autoconfigure: true}}' >config/services.yaml
    readme=vendor/jobqueue/symfony/README.md
    readme_block $readme '# config/packages/messenger.yaml' >config/packages/messenger.yaml
    readme_block $readme '<?php // src/SendInvoice.php' >src/SendInvoice.php
    readme_block $readme '<?php // src/Invoices.php' >src/Invoices.php
    as_user php console.php app:invoice
    run -0 as_user php console.php jobqueue:work async --stop-when-empty
    output_matches 'sending invoice 7'
}

@test "a split replaces the repository's files, can be repeated, and never moves a tag" {
    export GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.com
    cd "$BATS_TEST_TMPDIR"
    git init -q --bare --initial-branch=main split.git
    split() { "$ROOT/tools/split-composer" "$RELEASE/composer-$1-$VERSION.zip" "$PWD/split.git"; }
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
