# SPDX-License-Identifier: MIT
# ./dev lint runs the formatters in check mode and the static analysers. ./dev format applies the formatters.
# shellcheck shell=bash

c_files() {
    find "$ROOT"/{libjobqueue,cli,tests,php-ext,python-ext,examples,tools} -name '*.[ch]' ! -name '*_arginfo.h' | sort
}
shell_files() {
    local file
    for file in "$ROOT"/{dev,autogen.sh,.ci/run,phpt/run,tests/run-test} "$ROOT"/tools/* "$ROOT"/tools/dev/*.sh "$ROOT"/libjobqueue/*.sh; do
        [ -f "$file" ] && { [[ $file == *.sh ]] || head -n 1 "$file" | grep -q '^#!.*sh$'; } && echo "$file"
    done
}

python_files() { find "$ROOT"/{setup.py,python-ext,examples,integrations,tests,tools} -name '*.py' -o -name '*.pyi' | grep -v /build/ | sort; }

format() {
    c_files | xargs clang-format -i
    python_files | xargs black -q -l 100 -t py311
}
check_python_format() { python_files | xargs black --check -l 100 -t py311; }
python_types() {
    cd "$ROOT/examples/python" &&
        MYPYPATH=$ROOT/python-ext/src:. "$PYTHON" -m mypy --strict --cache-dir "$BUILD/mypy" -p jobqueue -p shop
}
check_c_format() { c_files | xargs clang-format --dry-run -Werror; }

# Comments are wrapped by hand: clang-format leaves them alone.
check_line_length() { ! c_files | LC_ALL=C.UTF-8 xargs grep -nE '^.{101,}'; }

lint_flags() {
    echo "-std=c11 -D_GNU_SOURCE -DJOBQ_BUILDING -DJOBQ_WITH_REDIS=1 -DJOBQ_WITH_PGSQL=1 -DJOBQ_WITH_MYSQL=1" \
        "-I$ROOT/libjobqueue -I$ROOT/libjobqueue/include -I$BUILD/embedded" \
        "$(pkg-config --cflags msgpack sqlite3 hiredis openssl libpq libmariadb)"
}

# One file at a time: clang-tidy 14 carries findings about va_list from one file to the next.
# shellcheck disable=SC2046 # word splitting is intended
tidy() {
    find "$ROOT/libjobqueue" "$ROOT/cli" -name '*.c' -print0 |
        xargs -0 -I FILE -P "$(nproc)" clang-tidy --quiet --warnings-as-errors='*' FILE -- $(lint_flags)
}

# lint_step NAME COMMAND...: records a failure and continues
lint_step() {
    local name=$1 log=$BUILD/logs/lint-$1.log
    shift
    if "$@" >"$log" 2>&1 </dev/null; then
        printf '%-16s ok\n' "$name"
    else
        printf '%-16s FAILED (%s)\n' "$name" "$log"
        tail -n 20 "$log" | sed 's/^/    /'
        LINT_FAILED=$((LINT_FAILED + 1))
    fi
}

# shellcheck disable=SC2046 # word splitting is intended
lint() {
    local tool
    LINT_FAILED=0
    mkdir -p "$BUILD/logs"
    sh "$ROOT/libjobqueue/embed-sql.sh" "$BUILD/embedded"
    sh "$ROOT/libjobqueue/embed-lua.sh" "$BUILD/embedded"
    sh "$ROOT/libjobqueue/embed-assets.sh" "$BUILD/embedded"
    for tool in check-lists check-includes check-budgets; do lint_step "$tool" "$ROOT/tools/$tool"; done
    lint_step check-rules "$ROOT/tools/check-rules" --strict
    lint_step clang-format check_c_format
    lint_step columns check_line_length
    lint_step black check_python_format
    lint_step mypy python_types
    if command -v ruff >/dev/null; then
        lint_step ruff ruff check --no-cache "$ROOT"
    else
        printf '%-16s not installed (Debian has no package); the Python code was not checked with it\n' ruff
    fi
    lint_step shellcheck shellcheck -x -S warning $(shell_files)
    if command -v actionlint >/dev/null; then
        lint_step actionlint actionlint "$ROOT"/.github/workflows/*.yml
    else
        printf '%-16s not installed (Debian has no package); the workflows were not checked\n' actionlint
    fi
    lint_step cppcheck cppcheck -q -j "$(nproc)" --enable=warning,portability --inline-suppr --error-exitcode=1 --std=c11 \
        --suppress=missingIncludeSystem -I"$ROOT/libjobqueue" -I"$ROOT/libjobqueue/include" -I"$BUILD/embedded" \
        "$ROOT/libjobqueue" "$ROOT/cli"
    lint_step clang-tidy tidy
    [ "$LINT_FAILED" = 0 ]
}
