# SPDX-License-Identifier: MIT
# ./dev matrix arm64-extensions: in an ARM64 root file system of this machine's Debian release, installs the PHP package
# with pecl, builds and installs the wheel with pip, and runs their worker tests on SQLite. qemu-user runs every program,
# except for the native build tools below. The root file system is kept in build/arm64/ for later runs.
# shellcheck shell=bash

ARM64_PACKAGES=('?essential' "${ARM64_LIBRARIES[@]}" gcc make mawk mount pkg-config procps php-dev php-cli php-pear php-sqlite3
    python3-dev python3-setuptools python3-venv python3-wheel python3-pytest python3-pytest-asyncio python3-msgpack)

# An emulated build would take over an hour. While the packages are built, these programs of the host therefore replace
# those of the root, and so do the cross compiler's cc1 and assembler. The headers, libraries and linker are the root's.
NATIVE_TOOLS=(bash dash make m4 mawk sed grep basename cat cmp dirname expr mkdir mv rm tr)
ARM64_CONTENTS="${ARM64_PACKAGES[*]} ${NATIVE_TOOLS[*]}"

ARM64_PHP_TESTS=(phpt/process/{killed_trace,timeout,timeout_jit}.phpt phpt/steps/{interruptions,replay}.phpt
    phpt/worker/{failure_hooks_killed,pool,settle_then_crash}.phpt phpt/interop/vectors.phpt)
ARM64_PYTHON_TESTS=(tests/worker/test_{killed_jobs,pool}.py
    tests/orchestration/test_steps.py::test_a_stopping_worker_suspends_at_a_checkpoint_and_a_crash_keeps_it)

BINFMT_ENTRY=/proc/sys/fs/binfmt_misc/jobqueue-aarch64-$$

# Lets the kernel run ARM64 programs until this shell exits. It uses Debian's rule under another name, because only
# systemd or binfmt-support would register it.
register_emulator() {
    local directory=${BINFMT_ENTRY%/*}
    [ -e "$directory/register" ] || mount -t binfmt_misc binfmt_misc "$directory" || return
    trap 'echo -1 >"$BINFMT_ENTRY"' EXIT
    sed "s/^:qemu-aarch64:/:${BINFMT_ENTRY##*/}:/" /usr/lib/binfmt.d/qemu-aarch64.conf >"$directory/register"
}

# copy_native_tools ROOT: copies each program to ROOT/native/, under the path of the one that it replaces
copy_native_tools() {
    local name cc1
    cc1=$(aarch64-linux-gnu-gcc -print-prog-name=cc1)
    for name in "${NATIVE_TOOLS[@]}"; do install -D "$(PATH=/usr/bin:/bin command -v "$name")" "$1/native/usr/bin/$name" || return; done
    install -D /usr/bin/aarch64-linux-gnu-as "$1/native/usr/bin/as" && install -D "$cc1" "$1/native${cc1/gcc-cross/gcc}" &&
        ln -sfn gcc "$1/usr/lib/gcc-cross" || return
    # Their libraries have paths that an ARM64 system does not use.
    find "$1/native" -type f -exec ldd {} \; | grep -o '/[^ ]*' | sort -u | xargs -I{} install -D {} "$1{}"
}

# arm64_sources ROOT: provides the source tree and the two packages, and removes what an earlier run installed
arm64_sources() {
    rm -rf "$1/src" "$1/opt/wheel" && mkdir -p "$1/src/jobqueue" && matrix_tree "$1/src/jobqueue" &&
        "$ROOT/tools/package/php" "$1/src/dist" && "$ROOT/tools/package/python" "$1/src/dist/python" --sdist &&
        run_in_root "$1" pecl uninstall jobqueue
}

# arm64_configure ROOT: does the necessary part of what the packages' scripts would do, which are very slow to emulate
arm64_configure() (
    cd "$1" && php=$(basename etc/php/*) && cp usr/share/base-passwd/passwd.master etc/passwd &&
        cp usr/share/base-passwd/group.master etc/group && cp /etc/hosts etc/ && mkdir -p dev/shm && cp -a /dev/{null,zero,full,urandom} dev/ &&
        ln -s /proc/self/fd dev/ && cp "usr/share/php$php"-*/*/*.ini "etc/php/$php/cli/conf.d/" || return
    for link in awk=mawk cc=gcc php="php$php" phpize="phpize$php" php-config="php-config$php"; do
        ln -sf "${link#*=}" "usr/bin/${link%=*}" || return
    done
    # Bytecode does not depend on the processor.
    "$PYTHON" -m compileall -q -s "$1" -p / "$1"/usr/lib/python3*
)

arm64_root() {
    arm64_unpack "$1" "${ARM64_PACKAGES[@]}" && arm64_configure "$1" && copy_native_tools "$1" && echo "$ARM64_CONTENTS" >"$1/contents"
}

matrix_arm64_extensions() {
    local root=$BUILD/arm64/root log=$BUILD/logs/matrix-arm64-extensions.log failed=0
    [ "$(id -u)" = 0 ] || die "matrix arm64-extensions needs root"
    need_packages arm64
    register_emulator || die "cannot register qemu-aarch64 with binfmt_misc"
    export QEMU_CPU=$ARM64_CPU
    [ "$(cat "$root/contents" 2>/dev/null)" = "$ARM64_CONTENTS" ] ||
        step "creating an ARM64 root file system" "$BUILD/logs/arm64-root.log" arm64_root "$root"
    step "building the PHP package and the source distribution" "$log" arm64_sources "$root"
    matrix_step "arm64: pecl installs the PHP package" "$log" run_in_root "$root" with_native_tools pecl_install &&
        matrix_step "arm64: the PHP tests pass" "$log" run_in_root "$root" emulated_pecl_suite "${ARM64_PHP_TESTS[@]}" || failed=1
    matrix_step "arm64: pip builds a wheel and installs it" "$log" run_in_root "$root" with_native_tools wheel_install &&
        matrix_step "arm64: the Python tests pass" "$log" run_in_root "$root" python_suite wheel "${ARM64_PYTHON_TESTS[@]}" || failed=1
    return $failed
}
