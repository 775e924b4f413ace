# SPDX-License-Identifier: MIT
# ./dev matrix routes: tests each way of installing, from its release file to a finished job and a served dashboard page.
# ./dev matrix route-wheel tests one of them. tests/package/follow-route does the work, in an overlay of a minimal Debian 12.
# The root file system is kept in build/routes/ for later runs. CFLAGS=-O0 shortens the compilations.
# shellcheck shell=bash disable=SC1091,SC2034

. "$ROOT/tools/dev/matrix_musl_wheel.sh"

ROUTES=(route-debian route-wheel route-sdist route-pecl route-pie route-composer route-source route-musl)

# routes_base DIRECTORY: creates a minimal root with a user who can run sudo. apt installs no recommended packages.
routes_base() {
    rm -rf --one-file-system "$1" "$1.new"
    minimal_root bookworm "$1.new" && cp /etc/hosts "$1.new/etc/" || return
    printf '%s\n' 'APT::Get::Assume-Yes "true";' 'APT::Install-Recommends "false";' >"$1.new/etc/apt/apt.conf.d/unattended"
    echo force-unsafe-io >"$1.new/etc/dpkg/dpkg.cfg.d/unattended"
    DEBIAN_FRONTEND=noninteractive chroot "$1.new" sh -ec 'apt-get update; apt-get install sudo; useradd --create-home --uid 1000 user' &&
        printf '%s\n' 'user ALL=(ALL) NOPASSWD: ALL' 'Defaults env_keep += "CFLAGS DEBIAN_FRONTEND"' >"$1.new/etc/sudoers.d/user" &&
        mv "$1.new" "$1"
}

# follow_route NAME DIRECTORY
follow_route() {
    unshare --mount --pid --fork --kill-child --mount-proc "$ROOT/tests/package/follow-route" "$1" "$BUILD/routes/base" "$2"
}

# debian_packages DIRECTORY: copies the Debian packages, which are built once per run
debian_packages() {
    local built=$BUILD/routes/debian-packages
    [ -n "${DEBIAN_PACKAGES_BUILT:-}" ] ||
        { rm -rf "$built" && "$ROOT/tools/package-source" "$built" && follow_route build_debian "$built"; } || return
    DEBIAN_PACKAGES_BUILT=1
    cp "$built"/*.deb "$1/"
}

# route_files ROUTE DIRECTORY: builds the release files that the route starts from
route_files() {
    case $1 in
        route-debian) debian_packages "$2" ;;
        route-composer) debian_packages "$2" && "$ROOT/tools/package-composer" "$2" ;;
        route-source) "$ROOT/tools/package-source" "$2" ;;
        route-wheel) PATH=$BUILD/routes/auditwheel/bin:$PATH "$ROOT/tools/package-wheel" "$2" ;;
        route-musl) musl_wheel "$2" ;;
        route-sdist) "$ROOT/tools/package-python" "$2" --sdist ;;
        route-pecl | route-pie) "$ROOT/tools/package-php" "$2" ;;
    esac
}

# matrix_routes ROUTE...
matrix_routes() {
    local route files log base=$BUILD/routes/base failed=0
    build_dashboard
    [ -d "$base" ] || step "creating a minimal Debian 12" "$BUILD/logs/matrix-routes.log" routes_base "$base"
    step "updating its package lists" "$BUILD/logs/matrix-routes.log" chroot "$base" apt-get update
    for route; do
        files=$BUILD/routes/$route log=$BUILD/logs/matrix-$route.log
        rm -rf "$files" "$log"
        mkdir "$files"
        # Debian 12's patchelf is too old for auditwheel.
        [ "$route" != route-wheel ] || conda_environment "$BUILD/routes/auditwheel" auditwheel patchelf
        matrix_step "$route: the release files are built" "$log" route_files "$route" "$files" &&
            matrix_step "$route: the installation runs a job and serves the dashboard" "$log" follow_route "${route#route-}" "$files" ||
            failed=1
    done
    return $failed
}
