/* SPDX-License-Identifier: MIT
 *
 * Text tables. Each column is as wide as its widest cell, and the last is truncated to fit the
 * terminal.
 */
#include "console/format/table.h"

#include <jobqueue/sys/array.h>
#include <stdarg.h>
#include <string.h>

#include "console/format/print.h"
#include "util/str.h"

enum { COLUMN_GAP = 2, MIN_LAST_WIDTH = 8 };
#define UNLIMITED (SIZE_MAX / 2)

/* Approximate ranges of double-width characters: East Asian wide forms and emoji. */
static const struct {
    uint32_t first, last;
} wide[] = {{0x1100, 0x115f}, {0x2e80, 0xa4cf}, {0xac00, 0xd7a3},   {0xf900, 0xfaff},
            {0xfe30, 0xfe6f}, {0xff00, 0xff60}, {0x1f300, 0x1faff}, {0x20000, 0x3fffd}};

static size_t char_width(const unsigned char *p, size_t length)
{
    uint32_t c = length == 3 ? p[0] & 15u : p[0] & 7u;

    if (length < 3)
        return 1;
    for (size_t i = 1; i < length; i++)
        c = c << 6 | (p[i] & 63u);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(wide); i++)
        if (c >= wide[i].first && c <= wide[i].last)
            return 2;
    return 1;
}

/* Returns how many bytes fit into a display width of `max`. *width_out is the width used. */
static size_t fitting_length(const char *cell, size_t max, size_t *width_out)
{
    size_t n = strlen(cell), i = 0, width = 0;

    while (i < n) {
        size_t length = jobq__utf8_step(cell + i, n - i);
        size_t next_width = length ? char_width((const unsigned char *)cell + i, length) : 1;

        if (width + next_width > max)
            break;
        width += next_width;
        i += length ? length : 1;
    }
    *width_out = width;
    return i;
}

void jobq__table_add(jobq__table *t, const char *cell)
{
    size_t width;

    fitting_length(cell, UNLIMITED, &width);
    if (width > t->column[t->next_column].width)
        t->column[t->next_column].width = width;
    jobq__buf_add(&t->cells, cell, strlen(cell) + 1);
    t->next_column = (t->next_column + 1) % t->columns;
}

void jobq__table_add_int(jobq__table *t, int64_t value)
{
    char cell[24];

    snprintf(cell, sizeof(cell), "%lld", (long long)value);
    jobq__table_add(t, cell);
}

void jobq__table_begin(jobq__table *t, const jobq__cli *cli, ...)
{
    const char *title;
    va_list args;

    memset(t, 0, sizeof(*t));
    t->cli = cli;
    va_start(args, cli);
    while (t->columns < JOBQ__TABLE_COLUMNS && va_arg(args, const char *))
        t->columns++;
    va_end(args);
    va_start(args, cli);
    for (size_t i = 0; i < t->columns; i++) {
        title = va_arg(args, const char *);
        t->column[i].align_right = *title == '>';
        jobq__table_add(t, title + t->column[i].align_right);
    }
    va_end(args);
}

static void print_cell(const jobq__table *t, size_t column, const char *cell, size_t max_width)
{
    bool last = column + 1 == t->columns;
    size_t width, n = fitting_length(cell, last ? max_width : UNLIMITED, &width);
    size_t pad = t->column[column].width > width ? t->column[column].width - width : 0;

    if (t->column[column].align_right)
        printf("%*s", (int)pad, "");
    fwrite(cell, 1, n, stdout);
    if (!t->column[column].align_right && !last)
        printf("%*s", (int)pad, "");
    fputs(last ? "\n" : "  ", stdout);
}

static size_t last_column_width(const jobq__table *t)
{
    size_t used = 0, width = (size_t)t->cli->terminal.width;

    for (size_t i = 0; i + 1 < t->columns; i++)
        used += t->column[i].width + COLUMN_GAP;
    return width == 0 ? UNLIMITED : width > used + MIN_LAST_WIDTH ? width - used : MIN_LAST_WIDTH;
}

void jobq__table_end(jobq__table *t)
{
    const char *p = t->cells.p, *end = jobq__cli_prints_text(t->cli) ? p + t->cells.n : p;
    size_t max_width = last_column_width(t);
    bool color = t->cli->terminal.color_out;

    if (t->cells.failed) {
        jobq__cli_error(t->cli, "out of memory");
        p = end;
    }
    for (size_t cell = 0; p && p < end; cell++, p += strlen(p) + 1) {
        size_t column = cell % t->columns;

        if (cell == 0)
            fputs(jobq__terminal_style(color, JOBQ__STYLE_BOLD), stdout);
        print_cell(t, column, p, max_width);
        if (cell + 1 == t->columns)
            fputs(jobq__terminal_style(color, JOBQ__STYLE_OFF), stdout);
    }
    jobq__buf_free(&t->cells);
}
