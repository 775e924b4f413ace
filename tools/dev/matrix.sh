# SPDX-License-Identifier: MIT
# ./dev matrix [RELEASE… | zts | spaces]: tests the releases as users install them.
#
# In a fresh root file system for each Debian release (bookworm: PHP 8.2, Python 3.11; trixie: PHP 8.4, Python 3.13),
# it builds and installs the Debian packages, runs the PHP and Python suites against the apt, pecl and pip
# installations, and builds the source release. This takes tens of minutes, so it is not part of `./dev test`.
#
# "zts" tests thread-safe PHP (tools/dev/matrix/zts.sh). "spaces" tests a clone whose path contains spaces. "servers" is
# described in tools/dev/matrix/servers.sh.
# "routes" is described in tools/dev/matrix/routes.sh, and "readme" in tools/dev/matrix/readme.sh.
# "interpreters" and "symfony" are described in tools/dev/matrix/interpreters.sh.
# "posix", "musl", "cross", "macos" and "arm64-library" are described in tools/dev/matrix/platforms.sh.
# "arm64-extensions" is described in tools/dev/matrix/arm64_extensions.sh, and "arm64" runs both.
# shellcheck shell=bash disable=SC2034,SC1091

. "$ROOT/tools/dev/matrix/servers.sh"
. "$ROOT/tools/dev/matrix/interpreters.sh"
. "$ROOT/tools/dev/matrix/platforms.sh"
. "$ROOT/tools/dev/matrix/arm64_extensions.sh"
. "$ROOT/tools/dev/matrix/routes.sh"
. "$ROOT/tools/dev/matrix/readme.sh"

MATRIX=(routes bookworm trixie zts spaces readme servers interpreters symfony posix musl cross arm64)

# "DESCRIPTION | FUNCTION of tools/dev/matrix/steps.sh [ARGUMENT…]"; a failure skips the release's remaining steps
MATRIX_STEPS='
Debian packages are built                                | build_debs
apt installs them                                        | install_debs
the program runs                                         | check_program
the extension is loaded                                  | check_extension
pytest finds the job_tester fixture                      | check_pytest_plugin
README.md'"'"'s first programs run                             | check_readme
PHP, Python and C share jobs on every store              | with_servers check_stores
C programs build against the -dev package                | check_library
the PHP suite passes on php-jobqueue                     | with_servers phpt_suite
purging the packages leaves no files                    | remove_debs
pecl installs the PHP package                            | pecl_install
the PHP suite passes on it                               | with_servers pecl_suite
phpize, configure and make install it too                | phpize_install
pip installs the source distribution                     | sdist_install
the Python suite passes on it                            | with_servers python_suite sdist
pip builds a wheel and installs it                        | wheel_install
the Python suite passes on it                            | with_servers python_suite wheel
the wheel of the host'"'"'s Python works too                   | with_servers foreign_wheel
the source release is built and installed                | source_install
the C suites pass with its compilers and servers         | c_suites
'

# Prints this machine's apt mirror and its security mirror, if any.
mirrors() { apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' | sort -u; }
mirror() { mirrors | grep -v security | head -n 1; }
security_mirror() { mirrors | grep security | head -n 1; }

# private_apt DIRECTORY deb|deb-src ARGUMENT...: runs apt-get for this Debian release as if no package were installed.
# The package lists and the downloads are kept in DIRECTORY.
private_apt() {
    local state=$1 type=$2
    shift 2
    mkdir -p "$state/lists/partial" "$state/cache/archives/partial"
    echo "$type $(mirror) $(. /etc/os-release && echo "$VERSION_CODENAME") main" >"$state/sources.list"
    apt-get -o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$state/lists" \
        -o Dir::State::Status=/dev/null -o Dir::Cache="$state/cache" -o APT::Sandbox::User=root -o Debug::NoLocking=true "$@"
}

# upstream_source DIRECTORY PACKAGE: unpacks a Debian source package into DIRECTORY/source, without Debian's patches
upstream_source() (
    mkdir -p "$1/fetched" && cd "$1/fetched" && private_apt "$1/apt" deb-src update &&
        private_apt "$1/apt" deb-src source --download-only "$2" && rm -rf ../source &&
        dpkg-source --skip-patches -x ./*.dsc ../source
)

# matrix_tree DIRECTORY: copies the project's files without build products
matrix_tree() {
    (cd "$ROOT" && git ls-files -co --exclude-standard -z | tar --null -T - --ignore-failed-read -cf -) | tar xf - -C "$1"
}

# minimal_root RELEASE DIRECTORY: creates a root file system that has only the essential packages and apt
minimal_root() {
    debootstrap --variant=minbase "$1" "$2" "$(mirror)" && cp /etc/resolv.conf "$2/etc/" &&
        cp /etc/apt/apt.conf.d/* "$2/etc/apt/apt.conf.d/" || return
    [ -z "$(security_mirror)" ] || echo "deb $(security_mirror) $1-security main" >>"$2/etc/apt/sources.list"
}

# matrix_root RELEASE DIRECTORY: prepares a root file system with a clean source tree and the release archives
matrix_root() {
    minimal_root "$1" "$2" && mkdir -p "$2/src/jobqueue" "$2/src/libraries" || return
    matrix_tree "$2/src/jobqueue" && cp -R "$ROOT/dashboard/dist" "$2/src/jobqueue/dashboard/" &&
        cp -R "$ROOT/dist" "$2/src/" && wheel_libraries "$2/src/libraries"
}

# wheel_libraries DIRECTORY: copies the client libraries that the wheel needs, for a root that has other versions
wheel_libraries() {
    local unpacked
    unpacked=$(mktemp -d)
    "$PYTHON" -m zipfile -e "$ROOT"/dist/python/*.whl "$unpacked" &&
        ldd "$unpacked"/jobqueue/_core*.so | sed -n 's/.* => \(\/.*\) (.*/\1/p' | grep -v '/libc\.\|/libm\.' | xargs -I{} cp -L {} "$1/"
    rm -rf "$unpacked"
}

# run_in_root DIRECTORY STEP…: runs a step in the root, in new namespaces so that its mounts and processes are cleaned up
run_in_root() {
    local root=$1
    shift
    unshare --mount --pid --fork --kill-child --mount-proc chroot "$root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root \
        LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive PYTHONDONTWRITEBYTECODE=1 MAKEFLAGS=-j"$(nproc)" ${QEMU_CPU:+"QEMU_CPU=$QEMU_CPU"} \
        bash -euo pipefail -c \
        'mount -t proc proc /proc; mount -t tmpfs tmpfs /dev/shm; cd /src/jobqueue; . tools/dev/matrix/steps.sh; "$@"' step "$@"
}

# matrix_step NAME LOG COMMAND…: runs the command and prints a TAP line with its duration and test counts
matrix_step() {
    local name=$1 log=$2 output start=$SECONDS status=0
    shift 2
    output=$(mktemp)
    "$@" >"$output" 2>&1 </dev/null || status=$?
    tr '\r' '\n' <"$output" >"$output.lines"
    mv "$output.lines" "$output"
    { echo "### $name"; cat "$output"; } >>"$log"
    if [ $status = 0 ]; then
        echo "ok - $name ($((SECONDS - start)) s) $(grep -aE '^Tests (passed|skipped) |^[0-9]+ passed' "$output" | tr -s ' ' | xargs)"
    else
        echo "not ok - $name"
        tail -n 40 "$output" | cut -c 1-300 >&2
    fi
    rm -f "$output"
    return $status
}

matrix_release() {
    local release=$1 root name command log=$BUILD/logs/matrix-$1.log
    root=$(mktemp -d)/$release
    : >"$log"
    note "$release: creating a root file system (log: $log)"
    { matrix_step "$release: the root file system is created" "$log" matrix_root "$release" "$root" &&
        matrix_step "$release: the dependencies are installed" "$log" run_in_root "$root" prepare; } || return 1
    while IFS='|' read -r name command; do
        [ -n "${name// /}" ] || continue
        read -r name <<<"$name"
        # shellcheck disable=SC2086 # a function and its argument
        matrix_step "$release: $name" "$log" run_in_root "$root" $command || {
            note "the root file system is kept for inspection in $root (log: $log)"
            return 1
        }
    done <<<"$MATRIX_STEPS"
    rm -rf --one-file-system "$root"
}

# Checks that configure, make and ./dev work in a path with spaces.
matrix_spaces() {
    local directory
    directory="$(mktemp -d)/a clone"
    mkdir "$directory" && matrix_tree "$directory" &&
        matrix_step "spaces: ./dev demo in a clone whose path contains a space" "$BUILD/logs/matrix-spaces.log" "$directory/dev" demo &&
        rm -rf "${directory%/*}"
}

matrix() {
    local environment failed=0 prepared=
    . "$ROOT/tools/dev/matrix/zts.sh"
    mkdir -p "$BUILD/logs"
    [ $# -gt 0 ] || set -- "${MATRIX[@]}"
    for environment; do
        if [[ $environment != @(servers|interpreters|symfony|posix|musl|cross|macos|arm64) && $environment != !(route)-* ]]; then
            [ "$(id -u)" = 0 ] || die "matrix $environment needs root"
            need_packages matrix
        fi
        case $environment in
            zts | spaces | readme | servers | interpreters | symfony | posix | musl | cross | macos) ("matrix_$environment") || failed=1 ;;
            arm64) matrix arm64-library arm64-extensions || failed=1 ;;
            arm64-*) ("matrix_${environment/-/_}") || failed=1 ;;
            routes) (matrix_routes "${ROUTES[@]}") || failed=1 ;;
            route-*) (matrix_routes "$environment") || failed=1 ;;
            php-* | python-*) ("matrix_${environment%-*}" "$environment") || failed=1 ;;
            *-*) (matrix_server "$environment") || failed=1 ;;
            *)
                # Build the packages once for all releases.
                [ -n "$prepared" ] || { command_package && prepared=1; }
                matrix_release "$environment" || failed=1
                ;;
        esac
    done
    return $failed
}
