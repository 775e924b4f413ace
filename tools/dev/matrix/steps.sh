# SPDX-License-Identifier: MIT
# The steps that ./dev matrix runs inside a fresh Debian chroot, one function per step. The working directory is a clean source
# tree, and the release archives are in ../dist.
# shellcheck shell=bash disable=SC2317,SC2164 # called by name; set -e is on

# fails COMMAND...: succeeds if the command fails. Use it instead of `! COMMAND`, which never stops
# the script under set -e.
fails() { if "$@"; then return 1; fi; }

# Installs what ./dev needs for the same suites, and the tools that build Debian and PECL packages.
prepare() {
    . tools/dev/packages.sh
    # Keep the packages from starting their services.
    printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
    chmod 755 /usr/sbin/policy-rc.d
    apt-get -qq update
    # shellcheck disable=SC2086 # word splitting is intended
    apt-get -qq -y --no-install-recommends install ${PACKAGES[build]} ${PACKAGES[test]} ${PACKAGES[servers]} \
        ${PACKAGES[libraries]} ca-certificates chrpath debhelper dh-php dh-python php-pear psmisc
}

# with_servers STEP…: runs the step with fresh servers of this release, whose dump tools need not work with the host's
with_servers() {
    local name directory dsn
    directories=()
    trap 'for directory in "${directories[@]}"; do /src/jobqueue/tools/server remove "$directory"; done' EXIT
    for name in redis postgres mariadb; do
        directory=$(mktemp -d)
        dsn=$(tools/server start $name "$directory" --owner none)
        directories+=("$directory")
        export "JOBQUEUE_TEST_${name^^}=$dsn"
    done
    "$@"
}

# with_native_tools STEP: runs the step with the programs in /native instead of the emulated ones; see arm64_extensions.sh
with_native_tools() {
    local file
    find /native -type f | while read -r file; do mount --bind "$file" "${file#/native}"; done
    "$@"
}

# ---- Debian packages -------------------------------------------------------------------------------

build_debs() { dpkg-buildpackage -us -uc -b; }

# apt installs only the runtime dependencies, which must be sufficient.
install_debs() {
    apt-get -qq -y install ../libjobqueue0_*.deb ../libjobqueue-dev_*.deb ../jobqueue_*.deb ../php-jobqueue_*.deb ../python3-jobqueue_*.deb
    apt-get -qq -y check
}

check_program() {
    [ "$(jobqueue --version | head -n 1)" = "jobqueue $(version)" ]
    jobqueue --dsn=sqlite:/tmp/program.db push greet '{"to": "Ada"}'
    jobqueue --dsn=sqlite:/tmp/program.db stats | grep -q '^default  *1 '
    man -w jobqueue
    tests/release/package/check-serve jobqueue serve --dsn=sqlite:/tmp/program.db
}

check_pytest_plugin() {
    cd "$(mktemp -d)"
    echo 'def test_fixture(job_tester): job_tester.assert_not_pushed()' >test_fixture.py
    python3 -m pytest -q test_fixture.py
}

# Runs the demo, in which PHP, Python and the command share jobs, on every store.
check_stores() {
    local dsn
    for dsn in sqlite:/tmp/demo.db "$JOBQUEUE_TEST_REDIS" "$JOBQUEUE_TEST_POSTGRES" "$JOBQUEUE_TEST_MARIADB"; do
        JOBQUEUE_DSN=$dsn examples/demo/run
    done
}

# Runs the plain PHP and Python programs of README.md.
check_readme() {
    local tree=$PWD file
    cd "$(mktemp -d)"
    for file in first.php first.py; do
        sed -n "/ file=$file\$/,/^\`\`\`\$/p" "$tree/README.md" | sed '1d;$d' >$file
    done
    php first.php
    python3 first.py | grep -x 'sending invoice 7'
}

check_library() {
    local program
    cd "$(mktemp -d)"
    for program in push work; do
        # shellcheck disable=SC2046 # word splitting is intended
        cc -Wall -Werror "$OLDPWD/examples/c/$program.c" -o $program $(pkg-config --cflags --libs libjobqueue)
    done
    ./push sqlite:c.db 7
    ./work sqlite:c.db | grep -qx 'sending invoice 7'
}

remove_debs() {
    apt-get -qq -y purge php-jobqueue python3-jobqueue jobqueue libjobqueue-dev libjobqueue0
    no_extension
    fails python3 -c 'import jobqueue' 2>/dev/null
    fails grep . < <(find /usr /etc -name '*jobqueue*')
}

# ---- PHP -------------------------------------------------------------------------------------------

no_extension() { fails php --ri jobqueue >/dev/null 2>&1; }

# phpt_suite [OPTION… TEST…]: runs the PHP tests; php.ini or the options must load the extension
phpt_suite() {
    local run_tests
    run_tests=$(php-config --prefix)/lib/php/$(php-config --phpapi)/build/run-tests.php
    [ -f "$run_tests" ] || run_tests=$(php-config --prefix)/lib/php/build/run-tests.php
    NO_INTERACTION=1 REPORT_EXIT_STATUS=1 TEST_PHP_EXECUTABLE=${TEST_PHP_EXECUTABLE:-$(command -v php)} TEST_TIMEOUT=120 \
        php "$run_tests" -q --offline --no-color --show-diff -g FAIL,SKIP "${@:-phpt}"
}

check_extension() { php "$@" --ri jobqueue | grep -q '^Drivers => sqlite, redis, redis-cluster, postgresql, mysql, memory'; }

pecl_install() {
    no_extension
    pecl install --offline -n ../dist/jobqueue-*.tgz
    check_extension -d extension=jobqueue.so
}

pecl_suite() { phpt_suite -d extension=jobqueue.so "${@:-phpt}"; }

# The tests compare their whole output, so this removes two lines that qemu-user causes: its own report of a crash, and
# the worker's warning about the emulator's thread.
emulated_pecl_suite() {
    cat >/tmp/filtered-php <<'END'
#!/bin/bash
export TEST_PHP_EXECUTABLE=/usr/bin/php
[ /dev/fd/1 -ef /dev/fd/2 ] || exec php "$@" # the test ignores standard error
exec php "$@" &> >(sed '/^qemu: uncaught target signal/d; /^warning: the application has started 1 thread,/d')
END
    chmod +x /tmp/filtered-php
    TEST_PHP_EXECUTABLE=/tmp/filtered-php pecl_suite "$@"
}

# Builds php-ext from the source release with phpize instead of pecl.
phpize_install() {
    local directory
    pecl uninstall jobqueue
    fails check_extension -d extension=jobqueue.so
    directory=$(mktemp -d)
    tar xzf ../dist/libjobqueue-*.tar.gz --strip-components=1 -C "$directory"
    cd "$directory/php-ext"
    phpize && ./configure && make && make install
    check_extension -d extension=jobqueue.so
}

# ---- Python ----------------------------------------------------------------------------------------

# run_pip NAME COMMAND ARGUMENT…: runs pip offline with Debian's setuptools, in a virtual environment that it first creates
run_pip() {
    [ -d "/opt/$1" ] || python3 -m venv --system-site-packages "/opt/$1"
    "/opt/$1/bin/pip" "$2" --no-build-isolation --no-index --no-deps "${@:3}"
}

# python_suite NAME [TEST…]: runs the source release's tests against the package installed in the environment
python_suite() {
    local name=$1 directory
    shift
    [ $# -gt 0 ] || set -- tests
    directory=$(mktemp -d)
    tar xzf ../dist/python/libjobqueue-*.tar.gz --strip-components=1 -C "$directory"
    rm -rf "$directory/python-ext/src"
    export JOBQ_SRCDIR=$PWD
    cd "$directory/python-ext"
    "/opt/$name/bin/python" -c "import jobqueue._core as core; assert core.__file__.startswith('/opt/$name/'), core.__file__"
    "/opt/$name/bin/python" -m pytest -q --tb=short -p no:cacheprovider "$@"
}

sdist_install() { run_pip sdist install ../dist/python/libjobqueue-*.tar.gz; }

# Installs the wheel built with this release's Python.
wheel_install() {
    run_pip wheel wheel -w ../wheel ../dist/python/libjobqueue-*.tar.gz
    run_pip wheel install ../wheel/libjobqueue-*-abi3-*.whl
}

# Tests the stable ABI with a wheel built by another Python version, supplying any missing client libraries.
foreign_wheel() {
    local library
    run_pip foreign install ../dist/python/libjobqueue-*-abi3-*.whl
    for library in ../libraries/*; do ! ldconfig -p | grep -qF "${library##*/} " || rm "$library"; done
    export LD_LIBRARY_PATH=$PWD/../libraries
    python_suite foreign tests/client/test_payload.py tests/client/test_queue.py tests/worker/test_worker.py
}

# ---- C ---------------------------------------------------------------------------------------------

source_install() {
    local directory
    directory=$(mktemp -d)
    tar xzf ../dist/libjobqueue-*.tar.gz --strip-components=1 -C "$directory"
    (cd "$directory" && ./configure --prefix=/opt/c --enable-werror && make && make install)
    export PKG_CONFIG_PATH=/opt/c/lib/pkgconfig LD_LIBRARY_PATH=/opt/c/lib
    [ "$(/opt/c/bin/jobqueue --version | head -n 1)" = "jobqueue $(version)" ]
    check_library
}

# ./dev starts the servers itself.
c_suites() { ./dev test unit contract integration; }

version() { sed -n 's/^#define JOBQ_VERSION "\(.*\)"/\1/p' libjobqueue/include/jobqueue/version.h; }
