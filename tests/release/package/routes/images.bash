# SPDX-License-Identifier: MIT
# Part of follow-route: builds the Debian Dockerfiles of examples/ with Buildah, unchanged, and runs their images.
# This needs neither a Docker engine nor a registry: a minimal Debian with its own PHP or Python substitutes for the
# official base image.
# shellcheck shell=bash disable=SC2154 # follow-route sets the variables

# The images are removed with the root file systems.
buildah() { command buildah --root "$roots/images" --runroot "$roots/buildah" "$@"; }

# build_image DOCKERFILE APPLICATION FILE...: builds the image "worker" from the directory APPLICATION and the release
# files, with the current root as the base image
build_image() {
    local dockerfile=$1 context=$roots/context container
    cp -R "$2" "$context"
    cp "${@:3}" "$context/"

    container=$(buildah from scratch)
    tar -C "$root" --exclude='./proc/*' --exclude='./dev/*' --exclude='./home/*' -c . |
        tar -C "$(buildah mount "$container")" --numeric-owner -x
    buildah config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin ${php_ini_dir:+--env "PHP_INI_DIR=$php_ini_dir"} "$container"
    buildah commit --quiet --rm "$container" base

    buildah build --isolation chroot --format docker --pull-never --from base --file "$dockerfile" --tag worker "$context"
}

# image_config TEMPLATE: prints a part of the image's configuration
image_config() { buildah inspect --type image --format "{{with .OCIv1.Config}}$1{{end}}" worker; }

# Runs the user's following commands in a container of the image, with the image's user, directory and environment.
enter_image() {
    local environment
    root=$(buildah mount "$(buildah from --pull-never worker)")
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    mapfile -t environment < <(image_config '{{range .Env}}{{println .}}{{end}}')
    user=(chroot --userspec="$(image_config '{{.User}}')" "$root" env -i --chdir="$(image_config '{{.WorkingDir}}')"
        "${environment[@]}" JOBQUEUE_DSN=sqlite:/tmp/queue.db)
}

# check_image JOB PAYLOAD COMMAND...: the image's own command runs the job as PID 1, and exits with 0 on the stop signal.
# COMMAND is the image's jobqueue command, which must serve the dashboard.
check_image() {
    local job=$1 payload=$2 arguments container
    shift 2
    enter_image
    [ "$("${user[@]}" id -u)" != 0 ] || fail 'the image runs as root'
    mapfile -t arguments < <(image_config '{{range .Entrypoint}}{{println .}}{{end}}{{range .Cmd}}{{println .}}{{end}}')
    unshare --pid --fork --mount-proc="$root/proc" "${user[@]}" "${arguments[@]}" &
    container=$!

    "${user[@]}" "$@" push "$job" "$payload" --id=first --track
    "${user[@]}" "$@" wait first --timeout=60
    check_command "$@"
    kill -s "$(image_config '{{.StopSignal}}')" "$(pgrep --parent "$container")"
    wait "$container" || fail "the container exited with $?"
}

route_docker_php() {
    local php_ini_dir
    "${user[@]}" sudo apt-get install php-cli
    php_ini_dir=$("${user[@]}" php -r 'echo PHP_CONFIG_FILE_PATH;')
    # The Dockerfile uses this script of the official image only for pcntl, which Debian's PHP already has.
    ln -s /bin/true "$root/usr/local/bin/docker-php-ext-install"
    build_image "$tree/examples/docker/php-debian.Dockerfile" "$tree/examples/php" "$home"/php_jobqueue-*-x86_64-*.zip
    check_image thumbnail.make '{"file": "cat.jpg", "width": 320}' php artisan
}

route_docker_python() {
    "${user[@]}" sudo apt-get install python3-venv python-is-python3
    build_image "$tree/examples/docker/python-debian.Dockerfile" "$tree/examples/python" "$home"/python/*.whl
    check_image thumbnail.make '{"file": "cat.jpg", "width": 320}' jobqueue
}

route_docker_command() {
    build_image "$tree/examples/deploy/Dockerfile" "$tree/examples/deploy" "$home"/*.deb
    check_image mail.send '{"to": "ada@example.com"}' jobqueue
}
