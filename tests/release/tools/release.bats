# SPDX-License-Identifier: MIT
# tools/release/version, tools/release/check-tag and tools/release/publish, in a small repository that is ready to be released as 1.2.3.
load ../../helpers

setup() {
    (cd "$ROOT" && cp --parents tools/release/{version,check-tag,publish} libjobqueue/include/jobqueue/version.h \
        integrations/*/composer.json "$BATS_TEST_TMPDIR")
    cd "$BATS_TEST_TMPDIR"
    mkdir -p debian php-ext tests/release/compatibility
    touch configure.ac composer.json php-ext/config.m4 setup.py pyproject.toml README.md
    sed 's/<.*>/<ada@example.com>/' "$ROOT/debian/changelog" >debian/changelog
    printf '%s\n\n' '# Changelog' '## [0.0.1] - Unreleased' 'Notes.' >CHANGELOG.md
    echo '0000  1.2.3/sqlite.sql' >tests/release/compatibility/SHA256SUMS
    tools/release/version set 1.2.3 2030-01-02
    git init --quiet
    git add .
}

@test "a candidate has each packaging system's spelling, and sorts before its release" {
    tools/release/version set 0.4.0rc2
    tools/release/version check
    [ "$(tools/release/version)" = 0.4.0rc2 ]
    grep -qx '#define JOBQ_VERSION_PATCH 0' libjobqueue/include/jobqueue/version.h
    grep -qF '"ext-jobqueue": "<0.4 || >=0.5"' integrations/laravel/composer.json
    [ "$(dpkg-parsechangelog --show-field Version)" = 0.4.0~rc2 ]
}

@test "a release takes over its candidate's section of the changelog, and keeps earlier releases" {
    tools/release/version set 1.3.0rc1 2030-02-01
    tools/release/version set 1.3.0 2030-02-08
    [ "$(grep '^## ' CHANGELOG.md)" = $'## [1.3.0] - 2030-02-08\n## [1.2.3] - 2030-01-02' ]
}

@test "an invalid version or date changes nothing" {
    for arguments in v1.3.0 1.3 1.3.0-RC1 1.03.0 '1.3.0 today'; do
        run -1 tools/release/version set $arguments
        output_matches 'is not of the form'
    done
    git diff --exit-code
}

@test "the tag check accepts a release and a candidate" {
    tools/release/check-tag v1.2.3
    tools/release/version set 1.2.3
    tools/release/version set 1.2.3rc1 2030-01-02
    tools/release/check-tag v1.2.3rc1
}

@test "the tag check rejects another version, a stale copy of it, and an existing tag" {
    sed -i s/1.2.3/1.2.2/ debian/changelog
    git tag v1.2.4 "$(git write-tree)"
    run -1 tools/release/check-tag v1.2.4
    output_matches 'the version is 1.2.3'
    output_matches 'debian/changelog has "1.2.2"'
    output_matches 'the tag v1.2.4 exists'
}

@test "the tag check rejects a version without a date, notes or frozen formats" {
    tools/release/version set 1.3.0
    run -1 tools/release/check-tag v1.3.0
    output_matches '^CHANGELOG.md:3: "Unreleased"'
    output_matches 'the first section is empty'
    output_matches 'the formats of 1.3.0 are not frozen'
}

@test "the tag check lists every placeholder address" {
    printf '%s\n' maintainers@jobqueue.invalid https://github.com/OWNER/jobqueue https://OWNER.github.io >setup.py
    run -1 tools/release/check-tag v1.2.3
    for line in 1 2 3; do output_matches "^setup.py:$line: .* placeholder"; done
}

@test "the tag check lists every statement that the project is not published, even across lines" {
    printf '%s\n' 'It is not published yet.' 'Nothing is published yet.' "It hasn't been released yet." \
        'It is not on Packagist.' 'Once the extension is published, use PIE.' 'It is not yet' '  published.' >README.md
    run -1 tools/release/check-tag v1.2.3
    for line in 1 2 3 4 5 6; do output_matches "^README.md:$line: "; done
}

# draft ANSWER: prints the calls of gh that create a draft, if `gh release view` answers this about an existing one
draft() {
    write_script bin/gh "if [ \$2 = view ]; then echo $1; else echo \"\$*\"; fi"
    write_script bin/git 'echo abc123'
    PATH=$PWD/bin:$PATH tools/release/publish draft debian README.md
}

@test "a draft names its commit, and is a prerelease only for a candidate" {
    run -0 draft ''
    output_matches '^release create v1.2.3 --draft --prerelease=false --target abc123 .* debian/changelog$'
    tools/release/version set 1.3.0rc1
    run -0 draft ''
    output_matches '^release create v1.3.0rc1 --draft --prerelease=true '
}

@test "a draft replaces an earlier draft, but never a published release" {
    run -0 draft true
    [ "${lines[0]}" = 'release delete v1.2.3 --yes' ]
    run -1 draft false
    [ "$output" = 'publish: v1.2.3 is already published; set a new version' ]
}
