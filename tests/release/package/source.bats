# SPDX-License-Identifier: MIT
# The source release is reproducible, builds without git in paths that contain spaces, installs, and passes distcheck.
# $SHARED is a temporary directory that all tests of this file use.
load helpers

SOURCE="$SHARED/the source"
OBJECTS="$SHARED/a build"
PREFIX=$SHARED/installed

setup_file() {
    ARCHIVE=$(echo "$(release_dir source)"/*.tar.gz)
    export ARCHIVE
    mkdir "$SOURCE" "$OBJECTS"
    tar xzf "$ARCHIVE" --strip-components=1 -C "$SOURCE"
    cd "$OBJECTS"
    "$SOURCE/configure" --prefix="$PREFIX" CFLAGS=-O0
    make -j"$(nproc)"
    make install
}

setup() { cd "$BATS_TEST_TMPDIR"; }

# configure_fails REGEX [NAME=VALUE...]: asserts that configure prints this error and creates no Makefile.
configure_fails() {
    run ! env "${@:2}" "$SOURCE/configure"
    output_matches "error: .*$1"
    [ ! -e Makefile ]
}

@test "the archive and its bill of materials are reproducible" {
    mkdir first
    cp "$ARCHIVE" first/
    TZ=Asia/Tokyo "$ROOT/tools/package/source" "$PWD/second"
    cmp first/*.tar.gz second/*.tar.gz

    for directory in first second; do SOURCE_DATE_EPOCH=1 "$ROOT/tools/package/sbom" "$PWD/$directory"; done
    cmp first/*.json second/*.json
    grep -q "$(sha256sum "$ARCHIVE" | cut -d' ' -f1)" first/*.json
}

@test "the installed program reports the archive's version" {
    [[ $ARCHIVE == *-$VERSION.tar.gz ]]
    run -0 env LD_LIBRARY_PATH="$PREFIX/lib" "$PREFIX/bin/jobqueue" --version
    [ "${lines[0]}" = "jobqueue $VERSION" ]
}

@test "the installed program serves the dashboard" {
    LD_LIBRARY_PATH="$PREFIX/lib" "$CHECK_SERVE" "$PREFIX/bin/jobqueue" serve --dsn=sqlite:queue.db
}

@test "the C examples build against the installed library" {
    for example in "$ROOT"/examples/c/*.c; do
        cc "$example" $(PKG_CONFIG_PATH=$PREFIX/lib/pkgconfig pkg-config --cflags --libs libjobqueue)
    done
}

@test "install and uninstall respect DESTDIR" {
    staging="$PWD/staging area"
    cd "$OBJECTS"
    make install DESTDIR="$staging"
    LD_LIBRARY_PATH="$staging$PREFIX/lib" "$staging$PREFIX/bin/jobqueue" --version
    make uninstall DESTDIR="$staging"
    run -0 find "$staging" ! -type d
    [ -z "$output" ]
}

# The suites have already run in the source tree. Two programs suffice to show that the archive has the tests' data.
@test "make distcheck passes" {
    cd "$SOURCE"
    programs=$(ls tests/unit/payload/*vectors.c tests/unit/core/*conf.c | sed 's/\.c$//' | xargs)
    cd "$OBJECTS"
    make -j"$(nproc)" distcheck DISTCHECK_CONFIGURE_FLAGS=CFLAGS=-O0 TESTS="$programs" check_PROGRAMS="$programs"
}

@test "configure names the package of a missing dependency" {
    only_libraries msgpack=3.3
    configure_fails 'libcrypto .* is missing .*install libssl-dev\)'
    only_libraries msgpack=3.3 libcrypto=3.0
    configure_fails 'SQLite 3\.35 or later is missing .*install libsqlite3-dev\); .*--without-sqlite'
    configure_fails 'pkg-config is missing.*install pkg-config' PATH="$(path_without pkg-config)"
    configure_fails 'no C compiler .*build-essential' PATH="$(path_without compiler)"
}

@test "a driver that was disabled in configure is reported as disabled" {
    "$SOURCE/configure" --without-sqlite --without-redis --without-pgsql --without-mysql CFLAGS=-O0
    make -s -j"$(nproc)" libjobqueue.la jobqueue
    for dsn in sqlite:x.db memory: redis://h postgresql://h/d mysql://h/d; do
        run ! ./jobqueue workers --dsn="$dsn"
        output_matches 'is not part of this build: it was disabled with configure'
        output_matches 'configure libjobqueue again with --with-[a-z]+, and run: make clean'
    done
}
