# SPDX-License-Identifier: MIT
# ./dev matrix routes: tests each way of installing, from its release file to a finished job, the dashboard and an upgrade.
# ./dev matrix route-wheel tests one of them. tests/release/package/follow-route does the work, in an overlay of a minimal Debian.
# The root file systems are kept in build/routes/ for later runs. These variables change a run:
#
#   DEBIAN_RELEASES  the releases to test; by default "bookworm trixie" (Debian 12 and 13)
#   RELEASE_FILES    a directory like dist/ to install from, instead of building the files; it may have only one wheel
#   CFLAGS           -O0 shortens the compilations
# shellcheck shell=bash disable=SC1091,SC2034

. "$ROOT/tools/dev/matrix/musl_wheel.sh"

ROUTES=(route-module route-wheel route-composer route-debian route-docker-php route-docker-python route-docker-command
    route-pecl route-pie route-sdist route-source route-musl)
# A Dockerfile names its Debian release, and the musl wheel does not depend on one.
declare -gA ONLY_ON_RELEASE=([route-docker-php]=trixie [route-docker-python]=trixie [route-docker-command]=bookworm [route-musl]=bookworm)
: "${DEBIAN_RELEASES:=bookworm trixie}"

# routes_base RELEASE DIRECTORY: creates a minimal root with a user who can run sudo. apt installs no recommended packages.
routes_base() {
    local new=$2.new
    rm -rf --one-file-system "$2" "$new"
    minimal_root "$1" "$new" && cp /etc/hosts "$new/etc/" || return
    printf '%s\n' 'APT::Get::Assume-Yes "true";' 'APT::Install-Recommends "false";' >"$new/etc/apt/apt.conf.d/unattended"
    echo force-unsafe-io >"$new/etc/dpkg/dpkg.cfg.d/unattended"
    DEBIAN_FRONTEND=noninteractive chroot "$new" sh -ec 'apt-get update; apt-get install sudo; useradd --create-home --uid 1000 user' &&
        printf '%s\n' 'user ALL=(ALL) NOPASSWD: ALL' 'Defaults env_keep += "CFLAGS DEBIAN_FRONTEND"' >"$new/etc/sudoers.d/user" &&
        mv "$new" "$2"
}

# Creates or updates the root file system of each Debian release.
prepare_route_roots() {
    local release base log=$BUILD/logs/matrix-routes.log
    for release in $DEBIAN_RELEASES; do
        base=$BUILD/routes/$release
        [ -d "$base" ] || step "creating a minimal $release" "$log" routes_base "$release" "$base"
        step "updating the package lists of $release" "$log" chroot "$base" apt-get update
    done
}

# follow_route NAME RELEASE DIRECTORY
follow_route() {
    unshare --mount --pid --fork --kill-child --mount-proc "$ROOT/tests/release/package/follow-route" "$1" "$BUILD/routes/$2" "$3"
}

# php_modules DIRECTORY: builds the prebuilt module for the PHP of each Debian release. It takes the oldest available
# headers, which are those without the security updates.
php_modules() (
    headers=$BUILD/routes/files/php-headers
    mkdir -p "$headers" && cd "$headers" || exit
    for release in $DEBIAN_RELEASES; do
        apt-get -o Dir="$BUILD/routes/$release" download "?name(^php[0-9.]+-dev\$)/$release" || exit
    done
    for package in ./*.deb; do dpkg-deb --extract "$package" . || exit; done
    "$ROOT/tools/package/php-module" "$1" "$headers"/usr/include/php/*
)

# manylinux_wheel DIRECTORY [SDIST]: Debian 12's patchelf is too old for auditwheel.
manylinux_wheel() (
    conda_environment "$BUILD/routes/auditwheel" auditwheel patchelf &&
        PATH=$BUILD/routes/auditwheel/bin:$PATH "$ROOT/tools/package/wheel" "$@"
)

# build_release_files KIND DIRECTORY
build_release_files() {
    case $1 in
        debian-*) "$ROOT/tools/package/source" "$2" && follow_route build_debian "${1#debian-}" "$2" ;;
        module) php_modules "$2" ;;
        wheel) manylinux_wheel "$2" ;;
        musl) musl_wheel "$2" ;;
        sdist) "$ROOT/tools/package/python" "$2/python" --sdist ;;
        composer | php | source) "$ROOT/tools/package/$1" "$2" ;;
    esac
}

# route_files ROUTE RELEASE DIRECTORY: provides the release files that the route starts from. Each kind is built once per run.
route_files() {
    local kinds kind built
    case $1 in
        route-debian | route-docker-command) kinds=debian-$2 ;;
        route-composer) kinds='module composer' ;;
        route-docker-php) kinds=module ;;
        route-docker-python) kinds=wheel ;;
        route-pecl | route-pie) kinds=php ;;
        *) kinds=${1#route-} ;;
    esac
    for kind in $kinds; do
        built=$BUILD/routes/files/$kind
        if [ ! -d "$built" ]; then
            mkdir -p "$built.new" && build_release_files "$kind" "$built.new" && mv "$built.new" "$built" || return
        fi
        mkdir -p "$3" && cp -R "$built"/* "$3/" || return
    done
}

# matrix_route ROUTE RELEASE
matrix_route() {
    local route=$1 release=$2 files=${RELEASE_FILES:-} log=$BUILD/logs/matrix-$1-$2.log
    rm -f "$log"
    # The musl route also needs a Python, which is not a release file.
    if [ -z "$files" ] || [ "$route" = route-musl ]; then
        files=$BUILD/routes/files/$route-$release
        matrix_step "$route, $release: the release files are built" "$log" route_files "$route" "$release" "$files" || return
    fi
    matrix_step "$route, $release: the installation works" "$log" follow_route "${route#route-}" "$release" "$files"
}

# matrix_routes ROUTE...
matrix_routes() {
    local route release failed=0
    if [ -n "${RELEASE_FILES:-}" ]; then
        [ -d "$RELEASE_FILES" ] || die "RELEASE_FILES is not a directory: $RELEASE_FILES"
    else
        need_packages binaries
        export JOBQUEUE_ALLOW_OLD_SOURCES=1 # these files are only tested; see tools/package/fetch-client-sources
        build_dashboard
    fi
    rm -rf "$BUILD/routes/files"
    prepare_route_roots
    for route; do
        for release in ${ONLY_ON_RELEASE[$route]:-$DEBIAN_RELEASES}; do
            if [[ " $DEBIAN_RELEASES " == *" $release "* ]]; then
                matrix_route "$route" "$release" || failed=1
            else
                echo "ok - $route # SKIP it needs $release"
            fi
        done
    done
    return $failed
}
