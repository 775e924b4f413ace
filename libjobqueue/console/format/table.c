/* SPDX-License-Identifier: MIT
 *
 * Text tables. Each column is as wide as its widest cell.
 */
#include "console/format/table.h"

#include <jobqueue/sys/array.h>
#include <stdarg.h>
#include <string.h>

#include "console/format/print.h"
#include "util/str.h"

enum { COLUMN_GAP = 2, INDENT = 4 };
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
    t->column[t->next_column].is_hidden &= width == 0;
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
        jobq__table_add(t, title + (*title == '>' || *title == '?'));
        t->column[i].is_hidden = *title == '?';
    }
    va_end(args);
}

/* Returns the number of leading columns that fit side by side, at least one. */
static size_t fitting_columns(const jobq__table *t)
{
    const size_t max = t->cli->terminal.width ? (size_t)t->cli->terminal.width : UNLIMITED;
    size_t count = 1, used = t->column[0].width;

    for (; count < t->columns; count++) {
        used += t->column[count].is_hidden ? 0 : COLUMN_GAP + t->column[count].width;
        if (used > max)
            break;
    }
    return count;
}

static void print_aligned(const jobq__table *t, const char *const *row, size_t count)
{
    size_t spaces = 0, width;

    for (size_t i = 0; i < count; i++) {
        size_t padding;

        if (t->column[i].is_hidden)
            continue;
        fitting_length(row[i], UNLIMITED, &width);
        padding = t->column[i].width - width;
        spaces += t->column[i].align_right ? padding : 0;
        if (width > 0) {
            printf("%*s%s", (int)spaces, "", row[i]);
            spaces = 0;
        }
        spaces += COLUMN_GAP + (t->column[i].align_right ? 0 : padding);
    }
}

/* A cell that is wider than `max` is cut after a word. A single word is never cut. */
static void print_shortened(const char *cell, size_t max)
{
    size_t width, n = fitting_length(cell, max, &width);

    if (cell[n])
        n = fitting_length(cell, max > strlen(" ...") ? max - strlen(" ...") : 0, &width);
    while (n > 0 && cell[n] && cell[n] != ' ')
        n--;
    n = n ? n : strcspn(cell, " ");
    printf("%.*s%s", (int)n, cell, cell[n] ? " ..." : "");
}

/* Prints the cells from `first` on as "title: value" on indented lines. */
static void print_overflow(const jobq__table *t, const char *const *titles, const char *const *row,
                           size_t first)
{
    const size_t max = (size_t)t->cli->terminal.width;
    size_t used = max, width;

    for (size_t i = first; i < t->columns; i++) {
        const size_t label = strlen(titles[i]) + strlen(": ");
        bool fits;

        if (!*row[i] || strcmp(row[i], "-") == 0)
            continue;
        fitting_length(row[i], UNLIMITED, &width);
        fits = used + COLUMN_GAP + label + width <= max;
        printf("%s%*s", fits ? "" : "\n", fits ? COLUMN_GAP : INDENT, "");
        used = (fits ? used + COLUMN_GAP : INDENT) + label;
        for (const char *p = titles[i]; *p; p++)
            putchar(jobq__to_lower(*p));
        fputs(": ", stdout);
        print_shortened(row[i], max > used ? max - used : 0);
        used += width;
    }
}

/* Returns the start of the next row. */
static const char *read_row(const jobq__table *t, const char *p, const char **row)
{
    const char *end = t->cells.p + t->cells.n;

    for (size_t i = 0; i < JOBQ__TABLE_COLUMNS; i++) {
        const bool exists = i < t->columns && p < end;

        row[i] = exists ? p : "";
        p += exists ? strlen(p) + 1 : 0;
    }
    return p;
}

static void print_rows(const jobq__table *t)
{
    const char *titles[JOBQ__TABLE_COLUMNS], *row[JOBQ__TABLE_COLUMNS];
    const char *p = read_row(t, t->cells.p, titles);
    const size_t count = fitting_columns(t);
    const bool color = t->cli->terminal.color_out;

    fputs(jobq__terminal_style(color, JOBQ__STYLE_BOLD), stdout);
    print_aligned(t, titles, count);
    puts(jobq__terminal_style(color, JOBQ__STYLE_OFF));
    while (p < t->cells.p + t->cells.n) {
        p = read_row(t, p, row);
        print_aligned(t, row, count);
        print_overflow(t, titles, row, count);
        putchar('\n');
    }
}

void jobq__table_end(jobq__table *t)
{
    if (t->cells.failed)
        jobq__cli_error(t->cli, "out of memory");
    else if (jobq__cli_prints_text(t->cli))
        print_rows(t);
    jobq__buf_free(&t->cells);
}
