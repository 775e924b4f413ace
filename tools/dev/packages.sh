# SPDX-License-Identifier: MIT
# The Debian packages that each ./dev command needs. Only missing ones are installed.
# shellcheck shell=bash

declare -A PACKAGES=(
    # With cmocka here, the first ./dev test does not have to configure and link the library again.
    [build]='build-essential autoconf automake libtool autoconf-archive pkg-config libmsgpack-dev
        libsqlite3-dev libhiredis-dev libssl-dev zlib1g-dev libpq-dev libmariadb-dev libevent-dev php-cli php-dev php-parser procps
        python3 python3-dev python3-setuptools python3-wheel libcmocka-dev'
    # Plain ./dev test needs the next three groups. The tests that it omits need `libraries` and their suite's group.
    [test]='bats curl locales tzdata php-sqlite3 php-pgsql php-mysql php-monolog php-redis python3-pytest python3-pytest-asyncio
        python3-msgpack python3-psycopg python3-pymysql python3-celery python3-redis python3-jsonschema'
    [servers]='redis-server postgresql mariadb-server-core mariadb-client openssl'
    [composer]='composer ca-certificates php-mbstring php-xml unzip'
    [libraries]='sqlite3 phpunit python3-asyncpg python3-croniter python3-cryptography python3-django python3-greenlet
        python3-mypy python3-mysqldb python3-numpy python3-sentry-sdk python3-sqlalchemy python3-uvloop python3-venv'
    [suite-cli]='bash-completion mandoc tmux zsh'
    [suite-contract]='pgbouncer'
    [suite-dashboard]='nginx php-fpm python3-flask python3-httpx'
    [suite-docs]='python3-flask python3-httpx python3-mypy systemd'
    [suite-examples]='python3-yaml supervisor systemd'
    [suite-fpm]='php-fpm'
    [suite-frameworks]='python3-alembic supervisor'
    [suite-interop]='supervisor'
    [suite-laravel]='git'
    [suite-server]='pgbouncer prometheus'
    [suite-tools]='git'
    [ruby]='ruby ruby-ffi'
    [package]='php-pear composer php-mbstring php-xml php-zip unzip php-redis python3-pip python3-venv python3-wheel-whl'
    [matrix]='buildah debootstrap util-linux'
    [musl]='musl-tools'
    [lint]='black python3-mypy python3-pytest clang-format clang-tidy cloc cppcheck git lua-check shellcheck'
    [arm64]='gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user-static'
    [binaries]='cmake zip php-curl'
    [release]='ca-certificates debootstrap git python3 unzip'
    [valgrind]='valgrind'
    [coverage]='gcovr'
    [bench]='php-fpm strace sqlite3 php-symfony-redis-messenger'
    [plot]='gnuplot-nox'
    [node]='nodejs npm'
    [browser]='chromium'
    [fuzz]='clang libclang-rt-dev'
)

missing_packages() {
    local group package installed
    installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p' | xargs)
    for group; do
        for package in ${PACKAGES[$group]}; do
            [[ " $installed " == *" $package "* ]] || echo "$package"
        done
    done
}

# On a system without dpkg, lists the missing tools and libraries, which the user must install.
check_build_tools() {
    local name missing=()
    for name in cc make autoreconf automake pkg-config flock nproc "$PHP" "$PHPIZE" "$PYTHON"; do
        command -v "$name" >/dev/null || missing+=("${name##*/}")
    done
    command -v libtoolize >/dev/null || command -v glibtoolize >/dev/null || missing+=(libtool)
    pkg-config --exists msgpack-c 2>/dev/null || pkg-config --exists msgpack 2>/dev/null || missing+=(msgpack-c)
    pkg-config --exists libcrypto 2>/dev/null || missing+=(openssl)
    pkg-config --exists sqlite3 2>/dev/null || missing+=(sqlite3)
    "$PYTHON" -c 'import setuptools' 2>/dev/null || missing+=(setuptools)
    [ ${#missing[@]} = 0 ] || die "install these tools and libraries first: ${missing[*]} (macOS: see doc/installation.md)"
    [[ " $* " != *' test '* ]] || note "the tests also need the equivalents of these Debian packages: $(xargs <<<"${PACKAGES[test]} ${PACKAGES[servers]}")"
}

# Lists the packages that tools/install-packages is adding, with their dependencies. It remains after an interruption.
PENDING_PACKAGES=/var/lib/jobqueue-pending-packages

# count_installed LOG: the progress of need_packages
count_installed() {
    [ -s $PENDING_PACKAGES ] || { echo downloading; return; }
    echo "$(grep -c '^Unpacking [^ ]* ([^ ]*) \.' "$1") of $(wc -l <$PENDING_PACKAGES) unpacked, $(grep -c '^Setting up ' "$1") set up"
}

# need_packages GROUP...: installs the missing packages of these groups, with sudo unless the user is root.
need_packages() {
    local missing=() install=("$ROOT/tools/install-packages")
    [ $# -gt 0 ] || return 0
    command -v dpkg-query >/dev/null || { check_build_tools "$@"; return; }
    mapfile -t missing < <(missing_packages "$@" | sort -u)
    [ ${#missing[@]} -gt 0 ] || [ -e $PENDING_PACKAGES ] || return 0
    if [ "$(id -u)" != 0 ]; then
        note "installing Debian packages requires sudo"
        # Ask for the password now, because the installation's output goes to a log.
        command -v sudo >/dev/null && sudo true || die "ask an administrator to run: apt-get install ${missing[*]}"
        install=(sudo "${install[@]}")
    fi
    PROGRESS=count_installed step "installing ${#missing[@]} packages, with their services disabled: ${missing[*]}" "$BUILD/logs/packages.log" \
        "${install[@]}" "${missing[@]}"
}

# build_dashboard: builds dashboard/dist, and installs Node.js first if necessary.
build_dashboard() {
    command -v npm >/dev/null || need_packages node
    "$ROOT/tools/compile/dashboard"
}

# conda_environment PREFIX ARGUMENT...: creates an environment from conda-forge, unless it exists with these arguments.
# An argument is a package, or --file=FILE for an environment.yml. See "Pinned dependencies" in tests/README.md.
conda_environment() {
    local prefix=$1 update=${JOBQUEUE_UPDATE_PINS:-} pin_file pins=() wanted
    shift
    pin_file=$ROOT/tests/support/pins/${prefix##*/}-$(uname -s)-$(uname -m).txt
    [ -n "$update" ] || [ ! -f "$pin_file" ] || mapfile -t pins <"$pin_file"
    wanted="$* ${pins[*]} "
    # The stamp omits a manifest's path, so that work trees can share an environment through a link.
    [[ $1 != --file=* ]] || wanted="$(realpath -m "$prefix") ${pins[*]} $(cksum <"${1#*=}")"
    [ -n "$update" ] || [ "$(cat "$prefix/.arguments" 2>/dev/null)" != "$wanted" ] || return 0
    command -v micromamba >/dev/null || die "these tests need micromamba (https://mamba.readthedocs.io) to install: $*"
    step "installing $* into $prefix" "$BUILD/logs/micromamba.log" \
        micromamba create --yes --prefix "$prefix" --override-channels --channel conda-forge "${pins[@]}" "$@"
    [ -z "$update" ] || micromamba env export --prefix "$prefix" | sed -n 's/^ *- \([^=]*=[^=][^=]*=\)/\1/p' >"$pin_file"
    echo "$wanted" >"$prefix/.arguments"
}

install_linters() { conda_environment "$BUILD/linters" actionlint ruff; }
# Debian 12's mkdocstrings cannot show inherited methods. ruff formats the signatures.
install_mkdocs() { conda_environment "$BUILD/mkdocs" python=3.12 'mkdocs<2' mkdocs-material mkdocstrings-python ruff; }
install_zig() { conda_environment "$BUILD/zig" zig; }
install_frameworks() { conda_environment "$ROOT/build/frameworks" --file="$ROOT/tests/applications/frameworks/environment.yml"; }
install_frameworks_php() { conda_environment "$BUILD/frameworks-php" php=8.5; }
install_frameworks_django52() {
    conda_environment "$ROOT/build/frameworks-django52" --file="$ROOT/tests/applications/frameworks/environment-django52.yml"
}
