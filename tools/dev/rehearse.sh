# SPDX-License-Identifier: MIT
# ./dev rehearse VERSION [STEP...]: runs the steps of the release workflow (tools/release/step), and publishes nothing.
#
# As in the workflow, each step gets a fresh Debian 12, a copy of the tree, and the files of the earlier steps. Only the
# copy has the new version. build/rehearsal/VERSION/ contains:
#
#   dist/        the files of the steps that have passed; the step "sources" empties it first
#   root-STEP/   the root file system of a step that has failed; its logs are in src/build/logs/
# shellcheck shell=bash disable=SC1091

. "$ROOT/tools/dev/matrix.sh"

# rehearsal_tree VERSION DIRECTORY: copies the tree with its uncommitted changes, and commits it as that version
rehearsal_tree() {
    mkdir -p "$2"
    matrix_tree "$2"
    "$2/tools/release/version" set "$1" "$(date +%F)"
    git -C "$2" init --quiet
    git -C "$2" add --all --force
    git -C "$2" -c user.name=rehearsal -c user.email=rehearsal@example.com commit --quiet --no-gpg-sign --message "$1"
}

# rehearsal_root DIRECTORY: creates the equivalent of the workflow's container
rehearsal_root() {
    rm -rf --one-file-system "$1"
    cp -a "$BUILD/routes/bookworm/." "$1"
    cp -a "$REHEARSAL/tree" "$1/src"
    cp -a "$REHEARSAL/dist" "$1/src/"
    cp "$(command -v micromamba)" "$1/usr/local/bin/"
    # The host may reach the registries through a proxy with a certificate of its own.
    cp -RL /usr/local/share/ca-certificates "$1/usr/local/share/"
}

# run_release_step DIRECTORY STEP: the namespaces end with the step, and so do its mounts and processes.
# To save time, the steps share the routes' root file systems and the compiled client libraries with the host.
run_release_step() {
    local root=$1 clients=${JOBQUEUE_CLIENTS:-$BUILD/clients} certificates=/etc/ssl/certs/ca-certificates.crt
    mkdir -p "$clients" "$root$clients" "$root/src/build/routes"
    # shellcheck disable=SC2016 # expanded by the shell in the namespaces
    env root="$root" clients="$clients" routes="$BUILD/routes" unshare --mount --pid --fork --kill-child bash -ec '
        mount --bind "$root" "$root" # unshare works in a chroot only if its root is a mount point
        mount -t proc proc "$root/proc"
        mount --rbind /dev "$root/dev"
        mount --bind "$routes" "$root/src/build/routes"
        mount --bind "$clients" "$root$clients"
        chroot "$root" "$@"' rehearse \
        env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin SSL_CERT_FILE=$certificates NODE_EXTRA_CA_CERTS=$certificates \
        JOBQUEUE_DISPOSABLE_SYSTEM=1 JOBQUEUE_CLIENTS="$clients" JOBQUEUE_ALLOW_OLD_SOURCES=1 ${CFLAGS:+"CFLAGS=$CFLAGS"} \
        /src/tools/release/step "$2" </dev/null
}

rehearse() {
    local version=$1 steps=("${@:2}") name root started failed=() REHEARSAL=$BUILD/rehearsal/$1
    [ ${#steps[@]} -gt 0 ] || read -ra steps < <("$ROOT/tools/release/step" --list)
    rm -rf "$REHEARSAL/tree"
    rehearsal_tree "$version" "$REHEARSAL/tree"
    DEBIAN_RELEASES=bookworm prepare_route_roots

    for name in "${steps[@]}"; do
        say "==== $name"
        root=$REHEARSAL/root-$name started=$SECONDS
        if [ "$name" = sources ]; then rm -rf "$REHEARSAL/dist"; fi
        mkdir -p "$REHEARSAL/dist"
        rehearsal_root "$root"
        if run_release_step "$root" "$name"; then
            cp -R "$root/src/build/release/." "$REHEARSAL/dist/"
            rm -rf --one-file-system "$root"
            say "==== $name passed ($((SECONDS - started)) s)"
        else
            failed+=("$name")
            say "==== $name FAILED; its root file system is kept in $root"
        fi
    done

    "$REHEARSAL/tree/tools/release/check-tag" "v$version" || note "the tag check stops only a real release"
    say "the files are in $REHEARSAL/dist"
    [ ${#failed[@]} = 0 ] || die "some steps failed; repeat them with ./dev rehearse $version ${failed[*]}"
}
