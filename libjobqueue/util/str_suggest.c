/* SPDX-License-Identifier: MIT
 *
 * Helps with the error message for an unknown name, such as that of an option or command: finds the
 * valid name for "did you mean ...?", or lists all valid names. str.h declares the functions.
 */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "util/str.h"

static bool same_letter(char a, char b)
{
    return strncasecmp(&a, &b, 1) == 0;
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Computes cell (i, j) of edit_distance's matrix: the cost of turning the first i letters of `a`
 * into the first j letters of `b`. `row`, `above` and `two_above` are rows i, i - 1 and i - 2. */
static size_t min_edit_cost(const char *a, size_t i, const char *b, size_t j, const size_t *row,
                            const size_t *above, const size_t *two_above)
{
    const size_t mismatch_cost = i == 1 && j == 1 ? 2 : 1;
    const size_t change = same_letter(a[i - 1], b[j - 1]) ? 0 : mismatch_cost;
    size_t best = above[j - 1] + change;

    best = smaller(best, above[j] + 1);   /* deletion */
    best = smaller(best, row[j - 1] + 1); /* insertion */
    if (i > 1 && j > 1 && same_letter(a[i - 1], b[j - 2]) && same_letter(a[i - 2], b[j - 1]))
        best = smaller(best, two_above[j - 2] + 1); /* transposition */
    return best;
}

/* Case-insensitive Damerau-Levenshtein distance. The first letter is rarely mistyped ("stop" should
 * not suggest "top"), so editing it costs 2, except in a transposition. */
static size_t edit_distance(const char *a, const char *b)
{
    enum { MAX = 40 };
    size_t rows[3][MAX + 1], na = strlen(a), nb = strlen(b);

    if (na > MAX || nb > MAX)
        return MAX;
    /* Row 0 and column 0 insert or delete every letter, with 1 extra for the first. */
    for (size_t j = 0; j <= nb; j++)
        rows[0][j] = j + (j > 0);
    for (size_t i = 1; i <= na; i++) {
        size_t *row = rows[i % 3], *above = rows[(i + 2) % 3], *two_above = rows[(i + 1) % 3];

        row[0] = i + 1;
        for (size_t j = 1; j <= nb; j++)
            row[j] = min_edit_cost(a, i, b, j, row, above, two_above);
    }
    return rows[na % 3][nb];
}

/* Matches an abbreviation ("vers" for "version"), or the candidate followed by another word
 * ("timeoutSeconds" for "timeout"). */
static bool matches_prefix(const char *name, const char *candidate)
{
    const size_t n = strlen(name), m = strlen(candidate);

    if (n <= m)
        return n >= 3 && strncasecmp(name, candidate, n) == 0;
    return m >= 4 && strncasecmp(name, candidate, m) == 0 &&
           (strchr("_-.:", name[m]) || (name[m] >= 'A' && name[m] <= 'Z'));
}

/* Returns the greatest edit distance at which the candidate is still suggested: one per three
 * letters. A name of four or five letters gets two if it starts like a longer candidate ("trys" for
 * "tries"). */
static size_t max_edits(const char *name, const char *candidate)
{
    const size_t n = strlen(name);

    if (n >= 6)
        return n / 3;
    return n >= 4 && n < strlen(candidate) && strncasecmp(name, candidate, 2) == 0 ? 2 : 1;
}

const char *jobq__str_nearest(const char *name, const char *(*next)(void *user_data, size_t i),
                              void *user_data)
{
    const char *best = NULL, *prefix_match = NULL, *candidate;
    size_t best_distance = SIZE_MAX, matches = 0;

    for (size_t i = 0; (candidate = next(user_data, i)) != NULL; i++) {
        size_t d = edit_distance(name, candidate);

        if (d < best_distance && d <= max_edits(name, candidate)) {
            best_distance = d;
            best = candidate;
        }
        if (matches_prefix(name, candidate)) {
            prefix_match = candidate;
            matches++;
        }
    }
    return matches == 1 ? prefix_match : best; /* ignore ambiguous prefixes such as "max" */
}

void jobq__str_list(char *out, size_t size, const char *(*next)(void *user_data, size_t i),
                    void *user_data)
{
    const char *name;
    size_t used = 0;

    out[0] = '\0';
    for (size_t i = 0; (name = next(user_data, i)) != NULL; i++) {
        const size_t n = strlen(name) + (used ? 2 : 0);

        if (used + n >= size)
            return;
        snprintf(out + used, size - used, "%s%s", used ? ", " : "", name);
        used += n;
    }
}
