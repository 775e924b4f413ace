/* SPDX-License-Identifier: MIT
 *
 * Text tables. Each column is as wide as its widest cell.
 */
#ifndef JOBQ_CONSOLE_FORMAT_TABLE_H
#define JOBQ_CONSOLE_FORMAT_TABLE_H

#include "console/cli.h"

enum { JOBQ__TABLE_COLUMNS = 16 };

typedef struct {
    const jobq__cli *cli;
    size_t columns, next_column;
    struct {
        bool align_right, is_hidden;
        size_t width;
    } column[JOBQ__TABLE_COLUMNS];
    jobq__buf cells; /* NUL-terminated cells in row order */
} jobq__table;

/* Takes a NULL-terminated list of column titles. A leading '>' aligns the column to the right, and
 * a leading '?' omits it if all its cells are empty. */
void jobq__table_begin(jobq__table *table, const jobq__cli *cli, ...);
/* Appends the next cell. The caller must sanitize the string. */
void jobq__table_add(jobq__table *table, const char *cell);
void jobq__table_add_int(jobq__table *table, int64_t value);
/* Prints the table, if the command prints text, and frees it. On a terminal, the columns that
 * do not fit continue below each row, so the most important ones should come first. */
void jobq__table_end(jobq__table *table);

#endif
