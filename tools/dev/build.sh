# SPDX-License-Identifier: MIT
# Incremental out-of-tree builds into build/ or a subdirectory. build/configure-options may list extra configure
# options, one per line, such as --without-redis.
# shellcheck shell=bash disable=SC2034,SC2164 # used by the other scripts; set -e is on

# The interpreters may not be installed yet, so fall back to their expected names.
PHP=${PHP:-$(command -v php8.2 || command -v php || echo php)}
export PHP_CONFIG=${PHP_CONFIG:-$(command -v php-config8.2 || command -v php-config || echo php-config)}
export PHPIZE=${PHPIZE:-$(command -v phpize8.2 || command -v phpize || echo phpize)}
CONFIGURE_OPTIONS=(--enable-werror)
# -g1 is enough for stack traces, and compiles in a fifth less time than -g.
DEFAULT_CFLAGS='-O2 -g1'
EXTENSION_CFLAGS=${CFLAGS:-$DEFAULT_CFLAGS}
if [[ $OSTYPE = darwin* ]]; then
    CONFIGURE_OPTIONS=()   # Apple's compiler may have warnings that nobody has seen
    PYTHON=${PYTHON:-python3}   # /usr/bin/python3 is too old
    export DYLD_LIBRARY_PATH=$BUILD/.libs
fi
export PYTHON=${PYTHON:-/usr/bin/python3}   # Debian's Python has the test dependencies; the first one on PATH may not

library_path() { echo "$BUILD/.libs${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"; }
php_extension() { echo "$BUILD/php-ext/modules/jobqueue.so"; }
python_path() { echo "$BUILD/python-ext/lib${PYTHONPATH:+:$PYTHONPATH}"; }

# locked COMMAND...: serializes builds. The command does not inherit the lock's descriptor.
locked() (
    mkdir -p "$ROOT/build/logs"
    exec 9>"$ROOT/build/.lock"
    flock 9
    "$@" 9>&-
)

# source_list VARIABLE...: prints lists from sources.am, one entry per line.
source_list() {
    local name
    for name; do sed -n "/^$name =/,/^\$/p" "$ROOT/sources.am" | sed '1d;s/\\$//' | xargs -r printf '%s\n'; done
}

# libtool is a large shell script that runs once per source file. dash runs it twice as fast as Bash.
use_dash() { if [[ $OSTYPE = linux* && -x /bin/dash ]]; then export CONFIG_SHELL=/bin/dash; fi; }

configure_tree() {
    "$ROOT/tools/generate/sources"
    [ -x "$ROOT/configure" ] && [ -f "$ROOT/Makefile.in" ] ||
        step "preparing configure" "$BUILD/logs/autogen.log" "$ROOT/autogen.sh"
    local options=("${CONFIGURE_OPTIONS[@]}") extra=() wanted
    mapfile -t extra < <(cat "$ROOT/build/configure-options" 2>/dev/null)
    options+=("${extra[@]}")
    # Reconfigure when the optional libraries change, since the test suites may install more of them.
    wanted="${options[*]} $(optional_libraries)"
    [ -f "$BUILD/Makefile" ] && [ "$(cat "$BUILD/.configured" 2>/dev/null)" = "$wanted" ] && return
    (
        mkdir -p "$BUILD"
        cd "$BUILD"
        export CFLAGS=${CFLAGS:-$DEFAULT_CFLAGS}
        use_dash
        step "configuring" "$BUILD/logs/configure.log" "$ROOT/configure" "${options[@]}"
        echo "$wanted" >.configured
    )
}

optional_libraries() {
    local module
    for module in hiredis openssl zlib libpq libmariadb cmocka; do
        echo "$module=$(pkg-config --modversion "$module" 2>/dev/null)"
    done | xargs
}

# make_value VARIABLE...: prints values set by configure
make_value() {
    local name
    for name; do sed -n "s/^$name = //p" "$BUILD/Makefile"; done | xargs
}

# built_drivers: prints the directory names of the drivers in this build
built_drivers() {
    local driver
    for driver in sqlite redis pgsql mysql; do
        ! grep -q "^JOBQ_WITH_${driver^^} = 1" "$BUILD/Makefile" || echo "$driver"
    done
}

make_targets() {
    local commands total
    configure_tree
    cd "$BUILD"   # make -C would resolve the symbolic link; see safe_path.
    commands=$(make --dry-run --silent "$@" 2>/dev/null </dev/null) && [ -z "$commands" ] && return
    total=$(grep -c 'echo "  CC  ' <<<"$commands" || true)
    PROGRESS=count_compiled step "building ${1##*/}" "$BUILD/logs/make-${1##*/}.log" make -j"$(nproc)" "$@"
}

# count_compiled LOG: the progress of make_targets
count_compiled() { echo "$(grep -c '^  CC  ' "$1") of $total files compiled, $(grep -c '^  CCLD ' "$1") linked"; }

build_target() { locked make_targets "$@"; }
build_library() {
    try_dashboard
    locked make_targets all
}

# The library works without the dashboard's pages. After a failure, only ./dev build tries again.
try_dashboard() {
    local failed=$ROOT/build/.no-dashboard
    [ ! -e "$failed" ] || return 0
    if ! command -v npm >/dev/null && "$ROOT/tools/compile/dashboard" 2>/dev/null; then return; fi
    (build_dashboard) </dev/null >&2 && return
    note "continuing without the dashboard's pages; ./dev build tries again"
    mkdir -p "$ROOT/build" && touch "$failed"
}

# compile_extension php-ext|python-ext [OPTION]
compile_extension() (
    use_dash
    CFLAGS=$EXTENSION_CFLAGS "$ROOT/tools/compile/$1" "$BUILD" "${@:2}"
)

# make_extension php-ext|python-ext DESCRIPTION RESULT: prints DESCRIPTION only for the first build, which makes RESULT
make_extension() {
    local log=$BUILD/logs/$1.log
    [ -e "$3" ] || note "$2"
    compile_extension "$1" >"$log" 2>&1 </dev/null && return
    grep -v "^libtool: " "$log" | tail -n 40 >&2
    die "failed: $2 (complete log: $log)"
}
make_php() { make_extension php-ext "building the PHP extension" "$(php_extension)"; }
make_python() { make_extension python-ext "building the Python module" "$BUILD/python-ext/lib"; }

make_all() {
    if [ -f "$(php_extension)" ]; then
        make_targets all
    else
        # The first time, the PHP extension is compiled while configure leaves processors idle. make_php reports its
        # errors. Unlike a background job, a part of a pipeline stops at Ctrl-C.
        { compile_extension php-ext --no-link >/dev/null 2>&1 </dev/null || true; } | make_targets all
    fi
    make_php
    make_python
}

build_all() {
    try_dashboard
    locked make_all
}

# php_exec ARGUMENT...: execs PHP with the built extension; the system's ini files still apply
php_exec() {
    LD_LIBRARY_PATH=$(library_path) exec "$PHP" -d "extension=$(php_extension)" "$@"
}

# python_exec ARGUMENT...: execs Python with the built module
python_exec() {
    PYTHONPATH=$(python_path) LD_LIBRARY_PATH=$(library_path) exec "$PYTHON" "$@"
}

# run_mkdocs OPTION...: builds the site from the pages of tools/generate/site, and the jobqueue package in PYTHONPATH
run_mkdocs() {
    install_mkdocs
    PATH=$BUILD/mkdocs/bin:$PATH NO_MKDOCS_2_WARNING=1 python -B -m mkdocs build --config-file "$ROOT/mkdocs.yml" "$@"
}
