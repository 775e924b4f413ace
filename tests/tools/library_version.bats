# SPDX-License-Identifier: MIT
# The extensions refuse to run with an older libjobqueue, such as one left in /usr/local/lib.
# $SHARED is a temporary directory that all tests of this file use.
load ../helpers

MESSAGE='older: 0\.0\.9 \(.*/libjobqueue\.so\.0\)'

# Builds a library that defines every symbol the extensions need, but reports version 0.0.9.
setup_file() {
    cd "$SHARED"
    nm -D --undefined-only "$EXTENSION" "$PYTHON_PACKAGE"/jobqueue/_core*.so |
        sed -n 's/.* U \(jobq_[a-z0-9_]*\).*/\1/p' | sort -u | grep -vxE 'jobq_version|jobq_version_number' |
        sed 's/.*/void &(void) { __builtin_abort(); }/' >old.c
    echo 'const char *jobq_version(void) { return "0.0.9"; } int jobq_version_number(void) { return 9; }' >>old.c
    echo 'JOBQUEUE_0 { global: jobq_*; local: *; };' >symbols.map
    cc -w -shared -fPIC -Wl,-soname,libjobqueue.so.0 -Wl,--version-script=symbols.map old.c -o libjobqueue.so.0
}

@test "PHP reports the older library when it loads the extension" {
    run -254 env LD_LIBRARY_PATH="$SHARED" "$PHP" -n -d extension="$EXTENSION" -r 'echo 1;'
    output_matches "$MESSAGE"
}

@test "Python reports the older library on import" {
    run -1 env LD_LIBRARY_PATH="$SHARED" PYTHONPATH="$PYTHON_PACKAGE" "$PYTHON" -c 'import jobqueue'
    output_matches "ImportError: .*$MESSAGE"
}
