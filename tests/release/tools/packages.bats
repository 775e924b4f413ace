# SPDX-License-Identifier: MIT
# tools/install-packages leaves no new service enabled or started. The tests install small packages of their own with
# the real apt, in overlays that leave this machine unchanged.
load ../../helpers

setup() {
    cd "$BATS_TEST_TMPDIR"
    mkdir -p {upper,work}/{etc,usr,var}
    isolated apt-get --version || skip "needs apt, root and overlay mounts"
    # Without package lists, apt starts faster. The policy stands for an administrator's own, and allows everything.
    isolated sh -c 'rm -rf /var/lib/apt/lists/* /usr/sbin/policy-rc.d; cp /bin/true /usr/sbin/policy-rc.d'
}

# isolated COMMAND...: runs the command with this test's overlays of /etc, /usr and /var.
isolated() {
    unshare --mount sh -ec '
        mount -t tmpfs tmpfs /run
        for d in etc usr var; do mount -t overlay overlay -o lowerdir=/$d,upperdir=upper/$d,workdir=work/$d /$d; done
        exec "$@"' sh "$@"
}

# make_package NAME [COMMAND]: builds NAME.deb. Its installation runs the command, and then enables a service, a socket
# and a timer as Debian's packages do. It creates NAME.started if the policy lets it start them.
make_package() {
    mkdir -p "$1"/{DEBIAN,etc/init.d,usr/lib/systemd/system}
    printf '%s\n' "Package: $1" 'Version: 1' 'Architecture: all' 'Maintainer: none' 'Description: test' >"$1/DEBIAN/control"
    printf '%s\n' '[Install]' WantedBy=multi-user.target | tee "$1/usr/lib/systemd/system/$1".{service,socket,timer}
    printf '%s\n' '### BEGIN INIT INFO' "# Provides: $1" '# Default-Start: 2 3 4 5' '# Default-Stop: 0 1 6' \
        '### END INIT INFO' >"$1/etc/init.d/$1"
    cat >"$1/DEBIAN/postinst" <<END
#!/bin/sh -e
cd '$PWD'
${2:-}
deb-systemd-helper enable $1.service $1.socket $1.timer
update-rc.d $1 defaults
if /usr/sbin/policy-rc.d $1 start; then touch $1.started; fi
END
    chmod -R 755 "$1"
    dpkg-deb --build "$1"
}

# Writes its process id to the file `pid`, so that a package can interrupt it.
install_packages() { isolated setsid --wait sh -c 'echo $$ >pid; exec "$@"' sh "$ROOT/tools/install-packages" "$@"; }

count_links() { find upper/etc -type l \( -name "$1.*" -o -name "S??$1" \) | wc -l; }

assert_installed_and_disabled() {
    [ "$(isolated dpkg-query -W -f '${db:Status-Status}' "$1")" = installed ]
    [ "$(count_links "$1")" = 0 ]
    [ ! -e "$1.started" ]
    cmp /bin/true upper/usr/sbin/policy-rc.d
    [ -z "$(find upper -type f -name '*jobqueue*')" ]
}

@test "new services are disabled, and existing services and settings stay as they were" {
    make_package existing
    make_package postgresql-example
    isolated dpkg --install existing.deb
    install_packages ./existing.deb ./postgresql-example.deb
    assert_installed_and_disabled postgresql-example
    [ "$(count_links existing)" = 7 ]
}

@test "an interrupted installation finishes and disables its services" {
    make_package example 'kill -TERM -$(cat pid)'
    run -130 install_packages ./example.deb
    assert_installed_and_disabled example
}

@test "a killed installation blocks no other service, and the next run completes it" {
    make_package example 'if mkdir killed; then kill -KILL $(cat pid); exit 1; fi'
    run ! install_packages ./example.deb
    isolated /usr/sbin/policy-rc.d other start
    install_packages
    assert_installed_and_disabled example
}
