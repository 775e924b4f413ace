# SPDX-License-Identifier: MIT
# ./dev matrix readme: runs the README's commands, ./dev demo and ./dev test, as an ordinary user with sudo in a fresh
# Debian 12 and 13. It prints their durations, and checks that they leave no service behind. DEBIAN_RELEASES=trixie
# selects one release. The roots remain in build/readme/ until the next run.
# shellcheck shell=bash

# readme_root RELEASE DIRECTORY: creates a minimal root with the project's files in the user's home directory
readme_root() {
    routes_base "$1" "$2" || return
    # ./dev must work with the default settings of apt and dpkg, and without package lists.
    rm -rf "$2"/etc/{apt/apt.conf.d,dpkg/dpkg.cfg.d}/unattended "$2"/var/lib/apt/lists/*
    # The host may reach the registries through a proxy with a certificate of its own.
    cp /etc/ssl/certs/ca-certificates.crt "$2/etc/host-certificates.crt" &&
        mkdir "$2/home/user/jobqueue" && matrix_tree "$2/home/user/jobqueue" && chown -R 1000:1000 "$2/home/user"
}

# run_as_user ROOT COMMAND...: runs the command in the project's directory. The namespaces end its mounts and processes.
run_as_user() {
    # shellcheck disable=SC2016 # expanded by the inner shell, which stays as process 1 to reap orphans
    unshare --mount --pid --fork --kill-child bash -ec '
        mount --bind "$0" "$0"
        mount -t proc proc "$0/proc"
        mount --rbind /dev "$0/dev"
        chroot --userspec=1000:1000 "$0" "$@" || exit' "$1" \
        env -i --chdir=/home/user/jobqueue HOME=/home/user USER=user LANG=C.UTF-8 PATH=/usr/local/bin:/usr/bin:/bin \
        {SSL_CERT_FILE,NODE_EXTRA_CA_CERTS}=/etc/host-certificates.crt "${@:2}"
}

# list_services ROOT: prints what starts at boot, PostgreSQL's clusters, and the settings that block either
list_services() {
    find "$1/etc" "$1/usr/sbin" -type l \( -path "$1/etc/systemd/*" -o -path "$1/etc/rc?.d/S*" \) \
        -o -name postgresql.conf -o -name 'policy-rc.d*' | sort
    grep -rs '^create_main_cluster' "$1/etc/postgresql-common" || true
}

matrix_readme() {
    local release root log failed=0
    mkdir -p "$BUILD/readme"
    for release in ${DEBIAN_RELEASES:-bookworm trixie}; do
        root=$BUILD/readme/$release log=$BUILD/logs/matrix-readme-$release.log
        step "creating a minimal Debian ($release)" "$log" readme_root "$release" "$root"
        list_services "$root" >"$root.services"
        matrix_step "$release: ./dev demo" "$log" run_as_user "$root" ./dev demo &&
            matrix_step "$release: ./dev test" "$log" run_as_user "$root" ./dev test || failed=1
        matrix_step "$release: no service was enabled" "$log" diff "$root.services" <(list_services "$root") || failed=1
    done
    return $failed
}
