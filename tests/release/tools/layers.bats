# SPDX-License-Identifier: MIT
# What tools/check/includes rejects, in a small source tree. checks.bats runs it on the real one.
load ../../helpers

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    mkdir tools
    cp -R "$ROOT/tools/check" tools/
}

write_source() { # DIRECTORY SOURCE
    mkdir -p {.,build}/libjobqueue/"$1"
    echo "$2" >"libjobqueue/$1/a.c"
}

compile() { # DIRECTORY SOURCE
    write_source "$@"
    cc -c "libjobqueue/$1/a.c" -o "build/libjobqueue/$1/a.o"
}

@test "no layer may include the one above it" {
    lower=include
    for upper in util payload config driver core orchestration api worker server console; do
        write_source "$lower" "#include \"$upper/a.h\""
        write_source "$upper" "#include \"$lower/a.h\""
        run -1 tools/check/includes
        output_matches "$lower/a.c:1 includes $upper/a.h: $upper/ is a higher layer"
        [[ $output != *"$lower/ is a higher layer"* ]]
        rm -r libjobqueue
        lower=$upper
    done
}

@test "an upward include is rejected however its path is written" {
    write_source core '#include "util/a.h"'
    tools/check/includes
    for header in '<api/a.h>' '"../api/a.h"' '"./api/a.h"' '"util/../api/a.h"' '<jobqueue/../../api/a.h>' \
        '"libjobqueue/api/a.h"' "<$PWD/libjobqueue/api/a.h>" '"a.h"'; do
        write_source core "#include $header"
        run -1 tools/check/includes
        output_matches 'core/a.c:1:? includes'
    done
}

@test "a file outside the layers is rejected" {
    write_source extra ''
    write_source . ''
    run -1 tools/check/includes
    output_matches 'libjobqueue/extra/a.c: is in no layer'
    output_matches 'libjobqueue/a.c: is in no layer'
}

@test "a binding may not include an internal header" {
    mkdir php-ext
    echo '#include "api/a.h"' >php-ext/a.c
    run -1 tools/check/includes
    output_matches 'programs and bindings may include only'
}

@test "an upward call that the includes do not show is rejected" {
    compile console 'void run(void) {}'
    compile util 'void run(void); void start(void) { run(); }'
    tools/check/includes
    run -1 tools/check/includes build
    output_matches 'util/a.c uses run: console/ is a higher layer'
}

@test "a cycle of calls within a layer is rejected" {
    compile api/client 'void list(void); void push(void) { list(); }'
    compile api/inspect 'void list(void) {}'
    tools/check/includes build

    compile api/inspect 'void push(void); void list(void) { push(); }'
    run -1 tools/check/includes build
    output_matches '^dependency cycle: .*api/inspect/a.c uses push'
    output_matches '^dependency cycle: .*api/client/a.c uses list'
}

@test "a cycle of calls between two files is rejected in any layer" {
    compile driver/redis/jobs 'void list(void); void push(void) { list(); }'
    compile driver/redis/admin 'void push(void); void list(void) { push(); }'
    run -1 tools/check/includes build
    output_matches '^dependency cycle: .*driver/redis/admin/a.c uses push'
}

@test "only a driver that the build omits may lack object files" {
    compile core 'void push(void) {}'
    write_source driver/redis ''
    echo 'JOBQ_WITH_REDIS = 0' >build/Makefile
    tools/check/includes build

    echo 'JOBQ_WITH_REDIS = 1' >build/Makefile
    run -1 tools/check/includes build
    output_matches 'driver/redis/a.c: has no object file'
}
