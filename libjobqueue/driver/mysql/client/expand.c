/* SPDX-License-Identifier: MIT
 *
 * Turns a query into text that MySQL can prepare. MySQL has only plain ? placeholders, whereas our
 * queries have numbered parameters, lists and [repeated sections]:
 *
 * - With a list of four, `IN (?1)` becomes `IN (?,?,?,?)`.
 * - With two rows, `VALUES [(?1, ?2),]` becomes `VALUES (?, ?),(?, ?)`.
 */
#include <stdlib.h>

#include "driver/mysql/client/statement.h"

typedef struct {
    const mysql_call *call;
    size_t list_length, repeat;
    jobq__buf *sql;
    jobq__buf *placeholders; /* for each ? in `sql`, a mysql_placeholder that locates its value */
} expansion;

enum { OUTSIDE_SECTION = -1 };

static void add_placeholder(expansion *expanded, size_t arg, size_t list_index)
{
    const mysql_placeholder placeholder = {.arg = arg, .list_index = list_index};

    jobq__buf_add(expanded->placeholders, &placeholder, sizeof(placeholder));
    jobq__buf_adds(expanded->sql, "?");
}

/* Outside a section, a list gets a placeholder for each element. */
static void expand_argument(expansion *expanded, size_t arg)
{
    const size_t count = is_list(&expanded->call->args[arg]) ? expanded->list_length : 1;

    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            jobq__buf_adds(expanded->sql, ",");
        add_placeholder(expanded, arg, i);
    }
}

/* The n-th copy of a section uses the n-th row of arguments. If the call has no rows, all copies
 * share the arguments, and the n-th copy uses the n-th element of a list. */
static void expand_section_argument(expansion *expanded, size_t arg, size_t copy)
{
    const size_t row_start = copy * expanded->call->row_size;

    add_placeholder(expanded, row_start + arg, /* list_index */ copy);
}

/* Returns the end of the 'string' or the single character at `p`. */
static const char *skip_literal(const char *p)
{
    return *p == '\'' ? strchr(p + 1, '\'') + 1 : p + 1;
}

/* Expands the "?N" at `p`, and returns its end. */
static const char *expand_parameter(expansion *expanded, const char *p, int copy)
{
    char *end;
    const size_t arg = strtoul(p + 1, &end, 10) - 1;

    if (copy == OUTSIDE_SECTION)
        expand_argument(expanded, arg);
    else
        expand_section_argument(expanded, arg, (size_t)copy);
    return end;
}

/* Converts ?1, ?2, ... to plain placeholders, repeats [sections], and copies 'strings' as is.
 * `copy` says which copy of a section the text is, or is OUTSIDE_SECTION. */
static void expand(expansion *expanded, const char *p, const char *end, int copy)
{
    for (const char *next; p < end; p = next) {
        if (*p == '?') {
            next = expand_parameter(expanded, p, copy);
        } else if (*p == '[') {
            const int copies = (int)expanded->repeat;
            const char *close = strchr(p, ']');
            const char *end_without_comma = close[-1] == ',' ? close - 1 : close;

            for (int i = 0; i < copies; i++)
                expand(expanded, p + 1, i == copies - 1 ? end_without_comma : close, i);
            next = close + 1;
        } else {
            next = skip_literal(p);
            jobq__buf_add(expanded->sql, p, (size_t)(next - p));
        }
    }
}

void jobq__mysql_expand_query(const mysql_call *call, size_t list_length, size_t repeat,
                              jobq__buf *sql, jobq__buf *placeholders)
{
    expansion expanded = {call, list_length, repeat, sql, placeholders};

    expand(&expanded, call->sql, call->sql + strlen(call->sql), OUTSIDE_SECTION);
}
