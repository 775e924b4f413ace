/* SPDX-License-Identifier: MIT
 *
 * Text tables. The cells are collected first, because each column is as wide as its widest cell.
 * The columns that do not fit on the terminal continue below each row:
 *
 *   ID  QUEUE  NAME
 *   a1  mail   SendInvoice
 *       arguments: customer=42  last error: connection ...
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

/* Returns how many terminal columns a UTF-8 character of `length` bytes occupies. */
static size_t char_width(const unsigned char *p, size_t length)
{
    uint32_t code_point;

    if (length < 3) /* below all wide ranges */
        return 1;

    /* The first byte has 4 or 3 bits of the code point, and each further byte has 6. */
    code_point = length == 3 ? p[0] & 0x0fu : p[0] & 0x07u;
    for (size_t i = 1; i < length; i++)
        code_point = code_point << 6 | (p[i] & 0x3fu);

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(wide); i++)
        if (code_point >= wide[i].first && code_point <= wide[i].last)
            return 2;
    return 1;
}

/* Returns how many bytes fit into a display width of `max`. *width_out is the width used. */
static size_t fitting_length(const char *cell, size_t max, size_t *width_out)
{
    size_t n = strlen(cell), i = 0, width = 0;

    while (i < n) {
        size_t length = jobq__utf8_step(cell + i, n - i); /* 0 for an invalid byte */
        size_t next_width = length ? char_width((const unsigned char *)cell + i, length) : 1;

        if (width + next_width > max)
            break;
        width += next_width;
        i += length ? length : 1;
    }
    *width_out = width;
    return i;
}

static size_t display_width(const char *cell)
{
    size_t width;

    fitting_length(cell, UNLIMITED, &width);
    return width;
}

void jobq__table_add(jobq__table *table, const char *cell)
{
    const size_t width = display_width(cell);

    if (width > table->column[table->next_column].width)
        table->column[table->next_column].width = width;
    if (width > 0)
        table->column[table->next_column].is_hidden = false;
    jobq__buf_add(&table->cells, cell, strlen(cell) + 1);
    table->next_column = (table->next_column + 1) % table->columns;
}

void jobq__table_add_int(jobq__table *table, int64_t value)
{
    char cell[24];

    snprintf(cell, sizeof(cell), "%lld", (long long)value);
    jobq__table_add(table, cell);
}

/* The titles are stored as the first row of cells. */
void jobq__table_begin(jobq__table *table, const jobq__cli *cli, ...)
{
    const char *title;
    va_list args;

    memset(table, 0, sizeof(*table));
    table->cli = cli;
    va_start(args, cli);
    while (table->columns < JOBQ__TABLE_COLUMNS && va_arg(args, const char *))
        table->columns++;
    va_end(args);

    /* This is a second pass, because jobq__table_add needs the number of columns. */
    va_start(args, cli);
    for (size_t i = 0; i < table->columns; i++) {
        title = va_arg(args, const char *);
        table->column[i].align_right = *title == '>';
        jobq__table_add(table, *title == '>' || *title == '?' ? title + 1 : title);
        table->column[i].is_hidden = *title == '?';
    }
    va_end(args);
}

/* Returns the number of leading columns that fit side by side, at least one. */
static size_t fitting_columns(const jobq__table *table)
{
    const size_t max = table->cli->terminal.width ? (size_t)table->cli->terminal.width : UNLIMITED;
    size_t count = 1, used = table->column[0].width;

    for (; count < table->columns; count++) {
        used += table->column[count].is_hidden ? 0 : COLUMN_GAP + table->column[count].width;
        if (used > max)
            break;
    }
    return count;
}

/* Prints the first `count` cells of a row side by side. Spaces are printed only when text follows
 * them, so that no line ends with spaces. */
static void print_aligned(const jobq__table *table, const char *const *row, size_t count)
{
    size_t spaces = 0, width;

    for (size_t i = 0; i < count; i++) {
        size_t padding;

        if (table->column[i].is_hidden)
            continue;
        width = display_width(row[i]);
        padding = table->column[i].width - width;
        spaces += table->column[i].align_right ? padding : 0;
        if (width > 0) {
            printf("%*s%s", (int)spaces, "", row[i]);
            spaces = 0;
        }
        spaces += COLUMN_GAP + (table->column[i].align_right ? 0 : padding);
    }
}

/* Prints a cell. If it is wider than `max`, it is cut after a word and ends with " ...". The first
 * word is always printed in full. */
static void print_shortened(const char *cell, size_t max)
{
    const size_t max_before_dots = max > strlen(" ...") ? max - strlen(" ...") : 0;
    size_t width, n;

    if (display_width(cell) <= max) {
        fputs(cell, stdout);
        return;
    }
    n = fitting_length(cell, max_before_dots, &width);
    while (n > 0 && cell[n] != ' ')
        n--;
    if (n == 0)
        n = strcspn(cell, " ");
    printf("%.*s%s", (int)n, cell, cell[n] ? " ..." : "");
}

/* Prints the cells from `first` on as "title: value" on indented lines. */
static void print_overflow(const jobq__table *table, const char *const *titles,
                           const char *const *row, size_t first)
{
    const size_t max = (size_t)table->cli->terminal.width;
    size_t used = max; /* as if the line were full, so that the first cell begins a new one */
    size_t width;

    for (size_t i = first; i < table->columns; i++) {
        const size_t label_width = strlen(titles[i]) + strlen(": ");

        if (!*row[i] || strcmp(row[i], "-") == 0)
            continue;
        width = display_width(row[i]);
        if (used + COLUMN_GAP + label_width + width <= max) {
            printf("%*s", COLUMN_GAP, "");
            used += COLUMN_GAP + label_width;
        } else {
            printf("\n%*s", INDENT, "");
            used = INDENT + label_width;
        }
        for (const char *p = titles[i]; *p; p++)
            putchar(jobq__to_lower(*p));
        fputs(": ", stdout);
        print_shortened(row[i], max > used ? max - used : 0);
        used += width;
    }
}

/* Points `row` at the cells that begin at `p`, with "" for missing ones. Returns the start of the
 * next row. */
static const char *read_row(const jobq__table *table, const char *p, const char **row)
{
    const char *end = table->cells.p + table->cells.n;

    for (size_t i = 0; i < JOBQ__TABLE_COLUMNS; i++) {
        const bool exists = i < table->columns && p < end;

        row[i] = exists ? p : "";
        p += exists ? strlen(p) + 1 : 0;
    }
    return p;
}

static void print_rows(const jobq__table *table)
{
    const char *titles[JOBQ__TABLE_COLUMNS], *row[JOBQ__TABLE_COLUMNS];
    const char *p = read_row(table, table->cells.p, titles);
    const size_t count = fitting_columns(table);
    const bool color = table->cli->terminal.color_out;

    fputs(jobq__terminal_style(color, JOBQ__STYLE_BOLD), stdout);
    print_aligned(table, titles, count);
    puts(jobq__terminal_style(color, JOBQ__STYLE_OFF));
    while (p < table->cells.p + table->cells.n) {
        p = read_row(table, p, row);
        print_aligned(table, row, count);
        print_overflow(table, titles, row, count);
        putchar('\n');
    }
}

void jobq__table_end(jobq__table *table)
{
    if (table->cells.failed)
        jobq__cli_error(table->cli, "out of memory");
    else if (jobq__cli_prints_text(table->cli))
        print_rows(table);
    jobq__buf_free(&table->cells);
}
