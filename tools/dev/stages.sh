# SPDX-License-Identifier: MIT
# Runs the stages of .ci/run and ./dev check. A stage is a command line that can also be run by hand.
# shellcheck shell=bash

# run_stages [--keep-going] STAGE...: runs the stages in order, and prints their results and durations.
# Without --keep-going, the first failure ends the run. The status is 1 if a stage has failed.
run_stages() {
    local keep_going=no stage result started summary=() status=0
    if [ "$1" = --keep-going ]; then keep_going=yes; shift; fi
    for stage; do
        echo "==== $stage"
        started=$SECONDS result=ok
        bash -c "$stage" || result=FAILED status=1
        summary+=("$result" $((SECONDS - started)) "$stage")
        [ $status = 0 ] || [ $keep_going = yes ] || break
    done
    echo "==== summary"
    printf '%-6s %5d s  %s\n' "${summary[@]}" '' $SECONDS 'in total'
    return $status
}
