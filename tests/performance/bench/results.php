<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares measurements with the TARGETS of run.php, and formats the results.
 */
function median(array $values): float
{
    sort($values);
    return $values[intdiv(count($values), 2)];
}

/* Returns the median of the per-repetition ratios, or the ratio of the medians if the repetitions are not paired.
 * Returns null unless all figures are positive: a difference that noise has made negative would improve the median. */
function ratio(array $results, string $name, string $base): ?float
{
    [$a, $b] = [$results[$name], $results[$base]];
    if (min([...$a, ...$b]) <= 0) {
        return null;
    }
    if (count($a) !== count($b)) {
        return median($a) / median($b);
    }
    return median(array_map(fn($x, $y) => $x / $y, $a, $b));
}

function evaluate(array $results, string $store): array
{
    $rows = [];
    foreach (array_intersect_key(TARGETS, $results) as $name => [$description, $unit, $base, $relation, $targets]) {
        $target = is_array($targets) ? $targets[array_search($store, array_keys(STORES), true)] : $targets;
        $relation = $target === null ? null : $relation;
        $base = isset($results[$base]) ? $base : null;
        $value = median($results[$name]);
        $ratio = $base === null ? null : ratio($results, $name, $base);
        $isValid = str_ends_with($relation ?? '', 'ratio') ? $ratio !== null : min($results[$name]) >= 0;
        $met = match ($relation) {
            '>= ratio' => $ratio >= $target,
            '<= ratio' => $ratio <= $target,
            '>=' => $value >= $target,
            '<=' => $value <= $target,
            'up to 1 from' => $value >= $target && $value <= 1,
            '<' => $value < $target,
            null => null,
        };
        $rows[$name] = [
            'description' => $description,
            'unit' => $unit,
            'baseline' => $base === null ? null : median($results[$base]),
            'value' => $value,
            'ratio' => $ratio,
            'target' => $relation === null ? null : "$relation $target",
            'valid' => $isValid,
            'met' => $met === null ? null : $met && $isValid,
        ];
    }
    return $rows;
}

/* ---- output ------------------------------------------------------------------------------------- */

function number(?float $n, string $unit = ''): string
{
    $digits = match (true) {
        $n === null, $n >= 1000 => 0,
        $n >= 10, floor($n) === $n => $n >= 100 || floor($n) === $n ? 0 : 1,
        default => abs($n) < 0.1 ? 4 : 2,
    };
    return $n === null ? '' : number_format($n, $digits) . ($unit === '' ? '' : " $unit");
}

/* Rounds to two significant digits, because more would suggest a precision that the figures do not have. */
function rounded(float $n): string
{
    $decimals = $n > 0 && is_finite($n) ? 1 - (int) floor(log10($n)) : 0;
    return number_format(round($n, $decimals), max(0, $decimals));
}

function cells(array $row): array
{
    return [
        $row['description'],
        number($row['baseline'], $row['unit']),
        number($row['value'], $row['unit']),
        $row['ratio'] === null ? '' : sprintf('%.2f', $row['ratio']),
        $row['target'] ?? '',
        match ($row['met']) {
            true => 'met',
            false => $row['valid'] ? 'not met' : 'invalid',
            null => '',
        },
    ];
}

const HEADINGS = ['Measurement', 'Baseline', 'Result', 'Ratio', 'Target', 'Status'];

function table(array $rows): string
{
    $text = '';
    foreach ([HEADINGS, ...array_map(cells(...), array_values($rows))] as $cells) {
        $text .= rtrim(sprintf('%-52s %14s %14s %6s  %-14s %s', ...$cells)) . "\n";
    }
    return $text;
}

function markdown(array $rows): string
{
    return markdown_table([HEADINGS, ...array_map(cells(...), array_values($rows))]);
}

/* The first line holds the headings. */
function markdown_table(array $lines): string
{
    array_splice($lines, 1, 0, [array_fill(0, count($lines[0]), '---')]);
    return implode('', array_map(fn($cells) => '| ' . implode(' | ', $cells) . " |\n", $lines));
}
