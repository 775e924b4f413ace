# SPDX-License-Identifier: MIT
# The comparison of ./dev costs, with invented counts.

# compare COUNT LIBPQ: compares with 100 instructions under libpq 15.1, and exits with the number of failures.
compare() {
    JOBQUEUE_BUILD='' COSTS_COMPILER='' COSTS_PHP='' COSTS_EXTENSION='' PYTHONPATH=$BATS_TEST_DIRNAME/../../performance/costs \
        "${PYTHON:-/usr/bin/python3}" -B - "$@" <<'END'
import sys
from run import compare

recorded = {"toolchain": {"libpq": "15.1"}, "counts": {"instructions": 100}}
current = {"toolchain": {"libpq": sys.argv[2]}, "counts": {"instructions": int(sys.argv[1])}}
sys.exit(compare(recorded, current))
END
}

@test "a rise fails under another toolchain, whose differences are printed" {
    run compare 200 15.2
    [ "$status" = 1 ]
    [[ $output == *'+100.0%  FAILED'*'libpq is 15.2, not 15.1'* ]]
}

@test "another toolchain alone is no failure" {
    run compare 105 15.2
    [ "$status" = 0 ]
    [[ $output == *'+5.0%'* && $output != *libpq* ]]
}

@test "a negative count fails" {
    run compare -5 15.1
    [ "$status" = 1 ]
    [[ $output == *FAILED* ]]
}
