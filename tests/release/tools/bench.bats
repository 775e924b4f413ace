# SPDX-License-Identifier: MIT
# The verdicts of ./dev bench, with invented figures. "Invalid figures" in doc/internals/performance.md has the rule.

# verdicts RELATION FIGURES BASELINE: compares with a target of 2, and prints the verdict of the table, of Markdown
# and of JSON. The last two arguments are JSON lists with one figure per repetition.
verdicts() {
    "${TEST_PHP_EXECUTABLE:-php}" "$BATS_TEST_DIRNAME/bench_verdicts.php" "$@"
}

@test "positive figures meet or miss their target" {
    [ "$(verdicts '<= ratio' '[1, 2, 9]' '[1, 1, 1]')" = 'met, met, true' ]
    [ "$(verdicts '<= ratio' '[1, 3, 9]' '[1, 1, 1]')" = 'not met, not met, false' ]
}

@test "a negative figure in any repetition meets no target" {
    for relation in '<= ratio' '>= ratio' '<=' '<' '>='; do
        [ "$(verdicts "$relation" '[-1]' '[1]')" = 'invalid, invalid, false' ]
        [ "$(verdicts "$relation" '[-1, 1, 9]' '[1, 1, 1]')" = 'invalid, invalid, false' ]
    done
}

@test "a ratio needs a positive baseline in every repetition" {
    for baseline in '[-1, -1, -1]' '[-1, 1, 1]' '[0, 1, 1]' '[-1]' '[0]'; do
        [ "$(verdicts '<= ratio' '[1, 1, 1]' "$baseline")" = 'invalid, invalid, false' ]
    done
}

@test "two negative figures do not make a positive ratio" {
    [ "$(verdicts '>= ratio' '[-3]' '[-1]')" = 'invalid, invalid, false' ]
}

@test "a ratio to a baseline that was not measured meets no target" {
    [ "$(verdicts '<= ratio' '[1]' null)" = 'invalid, invalid, false' ]
}

@test "zero meets an absolute target, but not that of a ratio" {
    [ "$(verdicts '<=' '[0]' '[0]')" = 'met, met, true' ]
    [ "$(verdicts '<= ratio' '[0]' '[1]')" = 'invalid, invalid, false' ]
}
