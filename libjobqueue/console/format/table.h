/* SPDX-License-Identifier: MIT
 *
 * Text tables. Each column is as wide as its widest cell.
 */
#ifndef JOBQ_CONSOLE_FORMAT_TABLE_H
#define JOBQ_CONSOLE_FORMAT_TABLE_H

#include "console/cli.h"

enum { JOBQ__TABLE_COLUMNS = 12 };

typedef struct {
    const jobq__cli *cli;
    size_t columns, next_column;
    struct {
        bool align_right;
        size_t width;
    } column[JOBQ__TABLE_COLUMNS];
    jobq__buf cells; /* NUL-terminated cells in row order */
} jobq__table;

/* Takes a NULL-terminated list of column titles. A leading '>' aligns the column to the right. */
void jobq__table_begin(jobq__table *t, const jobq__cli *cli, ...);
/* Appends the next cell. The caller must sanitize the string. */
void jobq__table_add(jobq__table *t, const char *cell);
void jobq__table_add_int(jobq__table *t, int64_t value);
/* Prints the table, if the command prints text, and frees it. On a terminal, the last column is
 * truncated to fit. */
void jobq__table_end(jobq__table *t);

#endif
