# SPDX-License-Identifier: MIT
# When a build dependency is missing, `pip install` fails, names the Debian package and installs nothing.
load helpers

setup() {
    cd "$BATS_TEST_TMPDIR"
    mkdir source
    cp -R "$ROOT"/{libjobqueue,python-ext,pyproject.toml,setup.py} source/
    all_libraries
}

# install_fails REGEX [NAME=VALUE...]: asserts that pip fails with this error in that environment.
install_fails() {
    run ! env "${@:2}" "$PYTHON" -m pip install --no-build-isolation --no-deps --target site ./source
    output_matches "jobqueue: .*$1"
    [ ! -e site ]
}

# at_startup CODE: prints an environment setting that makes every Python interpreter execute CODE first.
at_startup() {
    mkdir -p startup
    printf '%s\n' 'import sys' "$1" >startup/sitecustomize.py
    echo "PYTHONPATH=$PWD/startup"
}

# backend_fails REGEX CODE: calls the build backend directly, for conditions under which pip itself would not start.
backend_fails() {
    run ! env "$(at_startup "$2")" "$PYTHON" -c 'import sys; sys.path.insert(0, "source/python-ext"); import backend; backend.build_wheel("x")'
    output_matches "^jobqueue: .*$1"
}

# import_fails LIBRARY PACKAGE: simulates a wheel on a machine that lacks one of its shared libraries.
import_fails() {
    echo "raise ImportError('$1: cannot open shared object file: No such file or directory')" >source/python-ext/src/jobqueue/_core.py
    run ! env PYTHONPATH=source/python-ext/src "$PYTHON" -B -c 'import jobqueue'
    output_matches "^ImportError: jobqueue: $1.* install $2\b"
}

@test "no compiler" { install_fails 'C compiler .* not found.*build-essential' PATH="$(path_without compiler)"; }
@test "a broken compiler" { install_fails 'build-essential' CC=false; }
@test "no pkg-config" { install_fails 'pkg-config is missing.*install pkg-config' PATH="$(path_without pkg-config)"; }

@test "no Python headers" {
    install_fails 'Python\.h .*python3-dev' "$(at_startup 'import sysconfig
get_path = sysconfig.get_path
sysconfig.get_path = lambda name, *a, **k: "/nowhere" if name == "include" else get_path(name, *a, **k)')"
}

@test "Python is too old" { backend_fails 'Python 3\.11 or later.* 3\.9' 'sys.version_info = (3, 9, 2)'; }
@test "free-threaded Python" { backend_fails 'free-threaded Python is not supported' 'sys.abiflags = "t"'; }
@test "no setuptools" { backend_fails 'setuptools is missing .*python3-setuptools' 'sys.modules["setuptools"] = None'; }

@test "no wheel" {
    backend_fails 'wheel package is missing .*python3-wheel' 'sys.modules["wheel"] = sys.modules["setuptools.command.bdist_wheel"] = None'
}

@test "an unknown driver" { install_fails 'driver .?rediss.? .*\(allowed: sqlite, redis, pgsql, mysql\)' JOBQUEUE_WITH=rediss; }
@test "JOBQUEUE_SYSTEM finds no library" { install_fails 'pkg-config .*libjobqueue .*libjobqueue-dev' JOBQUEUE_SYSTEM=1; }

@test "no msgpack" {
    only_libraries libcrypto=3.0 sqlite3=3.40
    install_fails 'msgpack >= 3 .*install libmsgpack-dev\)'
}

@test "no libcrypto" {
    only_libraries msgpack=3.3 sqlite3=3.40
    install_fails 'libcrypto >= 1\.1\.1 .*install libssl-dev\)'
}

@test "no store's library" {
    only_libraries msgpack=3.3 libcrypto=3.0
    install_fails 'install libsqlite3-dev\)'
}

@test "SQLite is too old and is the only store" {
    only_libraries msgpack=3.3 libcrypto=3.0 sqlite3=3.27
    install_fails 'sqlite3 >= 3\.35 \(.* 3\.27\) .*install libsqlite3-dev\)'
}

@test "a requested driver has no client library" {
    only_libraries msgpack=3.3 libcrypto=3.0 sqlite3=3.40
    install_fails 'libhiredis-dev libssl-dev zlib1g-dev' JOBQUEUE_WITH=redis
    install_fails 'libpq-dev' JOBQUEUE_WITH=pgsql
}

@test "an installed wheel cannot load a client library" {
    import_fails libhiredis.so.0.14 libhiredis0.14
    import_fails libsqlite3.so.0 libsqlite3-0
}
