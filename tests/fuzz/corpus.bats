# SPDX-License-Identifier: MIT
# Runs each fuzz target on its stored corpus, without libFuzzer. ./dev fuzz searches for new inputs.
load ../helpers

@test "every fuzz target accepts its corpus" {
    for corpus in "$BATS_TEST_DIRNAME"/corpus/*; do
        target=${corpus##*/}
        # The redis targets exist only if the Redis driver is built.
        [[ $target != redis* ]] || grep -q '^JOBQ_WITH_REDIS = 1' "$BUILD/Makefile" || continue
        "$BUILD/tests/fuzz/$target" "$corpus"
    done
}
