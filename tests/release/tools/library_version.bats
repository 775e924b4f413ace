# SPDX-License-Identifier: MIT
# The extensions refuse to run with a libjobqueue of another minor version, such as one left in /usr/local/lib.
# $SHARED is a temporary directory that all tests of this file use.
load ../../helpers

MESSAGE='incompatible: 0\.0\.9 \(.*/libjobqueue\.so\.0\)'

# Builds a library that defines every symbol the extensions need, but reports another version.
# Usage: build_library DIRECTORY VERSION NUMBER
build_library() (
    mkdir "$1" && cd "$1"
    nm -D --undefined-only "$EXTENSION" "$PYTHON_PACKAGE"/jobqueue/_core*.so |
        sed -n 's/.* U \(jobq_[a-z0-9_]*\).*/\1/p' | sort -u | grep -vxE 'jobq_version|jobq_version_number' |
        sed 's/.*/void &(void) { __builtin_abort(); }/' >library.c
    echo "const char *jobq_version(void) { return \"$2\"; } int jobq_version_number(void) { return $3; }" >>library.c
    echo 'JOBQUEUE_0 { global: jobq_*; local: *; };' >symbols.map
    cc -w -shared -fPIC -Wl,-soname,libjobqueue.so.0 -Wl,--version-script=symbols.map library.c -o libjobqueue.so.0
)

setup_file() {
    build_library "$SHARED/older" 0.0.9 9
    build_library "$SHARED/newer" 0.999.0 999000
}

@test "PHP reports the older library when it loads the extension" {
    run -254 env LD_LIBRARY_PATH="$SHARED/older" "$PHP" -n -d extension="$EXTENSION" -r 'echo 1;'
    output_matches "$MESSAGE"
}

@test "Python reports the older library on import" {
    run -1 env LD_LIBRARY_PATH="$SHARED/older" PYTHONPATH="$PYTHON_PACKAGE" "$PYTHON" -c 'import jobqueue'
    output_matches "ImportError: .*$MESSAGE"
}

@test "PHP and Python reject a newer minor version, whose sys/ functions may differ" {
    run -254 env LD_LIBRARY_PATH="$SHARED/newer" "$PHP" -n -d extension="$EXTENSION" -r 'echo 1;'
    output_matches 'incompatible: 0\.999\.0'
    run -1 env LD_LIBRARY_PATH="$SHARED/newer" PYTHONPATH="$PYTHON_PACKAGE" "$PYTHON" -c 'import jobqueue'
    output_matches 'ImportError: .*incompatible: 0\.999\.0'
}
