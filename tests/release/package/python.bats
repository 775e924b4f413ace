# SPDX-License-Identifier: MIT
# The Python package installs without PyPI into new virtual environments: from the source distribution, the wheel and a clone.
load helpers

export CFLAGS=-O0

setup_file() {
    release=$(release_dir python)
    SDIST=$(echo "$release"/*.tar.gz) WHEEL=$(echo "$release"/*.whl)
    export SDIST WHEEL
}

setup() { cd "$BATS_TEST_TMPDIR"; }
teardown() { [ -z "${ACCOUNT:-}" ] || rm -rf "$ACCOUNT"; }

# pip_install SOURCE: installs into ./venv, building with the system's setuptools and wheel.
pip_install() {
    "$PYTHON" -m venv --system-site-packages venv
    venv/bin/pip install --no-build-isolation --no-deps "$1"
}

assert_runs_a_job_and_serves() {
    run -0 venv/bin/python -c '
import sys
from jobqueue import Queue, Worker, task
@task("greet")
def greet(name: str) -> None:
    print("hello", name)
queue = Queue("sqlite:queue.db")
greet.push(queue, name="Ada")
sys.exit(Worker(queue, tasks=[greet], output="quiet").run(once=True))'
    output_matches '^hello Ada$'
    run -0 venv/bin/jobqueue --version
    output_matches 'python 3'
    "$CHECK_SERVE" venv/bin/jobqueue serve --dsn=sqlite:queue.db
    "$BATS_TEST_DIRNAME/check-hardening" venv/lib/python*/site-packages/jobqueue/_core*.so
}

@test "the source distribution records no file owners" {
    [ "$(tar tvzf "$SDIST" | awk '{ print $2 }' | sort -u)" = 0/0 ]
}

@test "the source distribution contains every source file" {
    tar tzf "$SDIST" | sed 's,^[^/]*/,,' | grep -E '\.([ch]|py|pyi|lua|sql)$' | sort >packaged
    git -C "$ROOT" ls-files -co --exclude-standard setup.py python-ext libjobqueue | grep -E '\.([ch]|py|pyi|lua|sql)$' |
        sort | diff packaged -
}

@test "the wheel supports Python 3.11 and later and declares its types" {
    [[ $WHEEL == */libjobqueue-*-cp311-abi3-linux_*.whl ]]
    run -0 "$PYTHON" -m zipfile -l "$WHEEL"
    output_matches 'jobqueue/py.typed'
}

@test "the source distribution installs and passes its own tests" {
    pip_install "$SDIST"
    assert_runs_a_job_and_serves

    mkdir unpacked
    tar xzf "$SDIST" --strip-components=1 -C unpacked
    cd unpacked/python-ext
    rm -rf src
    JOBQ_SRCDIR='' ../../venv/bin/python -m pytest -q -p no:cacheprovider tests/client/test_payload.py tests/worker/test_worker.py
}

@test "the wheel installs without a compiler" {
    CC=false pip_install "$WHEEL"
    assert_runs_a_job_and_serves
}

@test "an unprivileged user installs from a git URL, also through a compiler wrapper such as ccache" {
    # Other users cannot enter the temporary directory of bats.
    ACCOUNT=$(mktemp -d /tmp/jobqueue-account-XXXXXX)
    cd "$ACCOUNT"
    mkdir repository
    git -C "$ROOT" ls-files -co --exclude-standard -z | tar -C "$ROOT" --null -T - --ignore-failed-read -cf - | tar xf - -C repository
    git -C repository init -q
    git -C repository add .
    git -C repository -c user.name=test -c user.email=test@example.com commit -q -m test
    "$PYTHON" -m venv venv
    # The repository has no built dashboard. This npm provides one without access to the registry.
    cp -R "$ROOT/dashboard/dist" built
    write_script bin/npm "[ \"\$1\" != run ] || cp -R '$ACCOUNT/built' dist"

    unprivileged=()
    if [ "$(id -u)" = 0 ]; then
        chown -R nobody .
        unprivileged=(setpriv --reuid=nobody --regid=nogroup --clear-groups)
    fi
    # pip's isolated build takes setuptools and wheel from Debian's directory instead of PyPI.
    "${unprivileged[@]}" env -i HOME="$ACCOUNT" PATH="$ACCOUNT/bin:/usr/bin:/bin" CC='env cc' CFLAGS='-O0 -g0' \
        venv/bin/pip install --no-index --find-links /usr/share/python-wheels "git+file://$ACCOUNT/repository"
    assert_runs_a_job_and_serves
}

@test "the module exports only PyInit__core and uses only the stable ABI" {
    "$PYTHON" -m zipfile -e "$WHEEL" .
    [ "$(nm -D --defined-only jobqueue/_core*.so | awk '{ print $NF }')" = PyInit__core ]
    # Python's own headers use these private names under the limited API.
    nm -D --undefined-only jobqueue/_core*.so | awk '$NF ~ /^_Py/ { print $NF }' >private
    run -1 grep -vE '_SizeT$|^_Py(_NoneStruct|_TrueStruct|_FalseStruct|_Dealloc|Object_GC_New|Object_New)$' private
}
