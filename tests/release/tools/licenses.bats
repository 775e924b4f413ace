# SPDX-License-Identifier: MIT
# tools/package/licenses and tools/package/sbom describe what a release file contains. The files here have no real code.
load ../../helpers

# binary FILE LICENSE: writes a file that embeds a dashboard with one npm package
binary() {
    printf '\0/*! This file includes the following packages.\n\nPackage: @scope/icons 1.2.3 (%s)\n\nTerms.*/\0' "$2" >"$1"
}

setup() {
    cd "$BATS_TEST_TMPDIR"
    INFO=wheel/libjobqueue-1.dist-info
    mkdir -p dist sources module wheel/{jobqueue,libjobqueue.libs} $INFO
    touch sources/{{msgpack-c,openssl}.license,mariadb-connector-c.{license,tar.gz}} wheel/libjobqueue.libs/lib{ssl,mariadb}-1a2b.so.3
    echo 'mariadb 1:10.11.1-0+deb12u1' >sources/mariadb-connector-c.origin
    printf 'Metadata-Version: 2.1\nLicense: MIT\n\nDescription\n' >$INFO/METADATA
    binary wheel/jobqueue/_core.abi3.so ISC
    binary module/jobqueue.so ISC
}

gen_licenses() { "$ROOT/tools/package/licenses" sources "$@"; }
pack_wheel() { "$PYTHON" -m zipfile -c dist/libjobqueue-1.whl wheel/*; }

@test "a wheel's metadata has the licenses of its libraries and npm packages" {
    gen_licenses wheel
    run -0 cat $INFO/METADATA
    output_matches '^Metadata-Version: 2.4$'
    output_matches '^License-Expression: MIT AND Apache-2.0 AND BSL-1.0 AND ISC AND LGPL-2.1-or-later$'
    output_matches '^License-File: openssl.txt$'
    [[ $output != *'License: '* ]]
}

@test "a module lists only msgpack-c and the archives that were linked" {
    printf '%s\n' core.o /lib/libssl.a /lib/libgcc.a /lib/libc.so.6 >linked
    gen_licenses module --linked=linked
    grep -x 'License of this package: MIT AND Apache-2.0 AND BSL-1.0 AND ISC' module/licenses/NOTICE.txt
}

@test "a library from another Debian release names that release" {
    touch sources/sqlite.license
    echo 'sqlite3 3.53.4-2 forky' >sources/sqlite.origin
    echo /lib/libsqlite3.a >linked
    gen_licenses module --linked=linked
    grep -F '"pkg:deb/debian/sqlite3@3.53.4-2?arch=source&distro=forky"' module/licenses/components.json
}

@test "an unknown library in a wheel is an error" {
    touch wheel/libjobqueue.libs/libzstd-1a2b.so.1.5
    run -1 gen_licenses wheel
    output_matches 'unknown bundled library libzstd'
}

@test "an unknown library in a module is an error" {
    echo /lib/libldap.a >linked
    run -1 gen_licenses module --linked=linked
    output_matches 'unknown bundled library libldap.a'
}

@test "an npm package with an unknown license is an error" {
    binary wheel/jobqueue/_core.abi3.so GPL-3.0-only
    run -1 gen_licenses wheel
    output_matches '@scope/icons has the license GPL-3.0-only'
}

@test "the bill of materials has a wheel's license, and its components with package URLs" {
    gen_licenses wheel
    pack_wheel
    SOURCE_DATE_EPOCH=1 "$ROOT/tools/package/sbom" dist
    run -0 cat dist/*.spdx.json
    output_matches '"licenseConcluded": "MIT AND Apache-2.0 AND BSL-1.0 AND ISC AND LGPL-2.1-or-later"'
    output_matches "\"versionInfo\": \"$(pkg-config --modversion openssl)\""
    output_matches '"pkg:deb/debian/mariadb@1:10.11.1-0%2Bdeb12u1\?arch=source'
    output_matches '"pkg:npm/%40scope/icons@1.2.3"'
    [[ $output != *libpq* ]]
}

@test "the bill of materials finds the dashboard in a source archive" {
    binary app.js ISC
    tar czf dist/source.tar.gz app.js
    SOURCE_DATE_EPOCH=1 "$ROOT/tools/package/sbom" dist
    grep '"licenseConcluded": "MIT AND ISC"' dist/*.spdx.json
}

@test "the bill of materials refuses a wheel that does not list its libraries" {
    pack_wheel
    run -1 "$ROOT/tools/package/sbom" dist
    output_matches 'components.json does not list it'
}
