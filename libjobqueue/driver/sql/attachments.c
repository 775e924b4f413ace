/* SPDX-License-Identifier: MIT
 *
 * Reads a job's attachments from a query result, for all SQL drivers. Attachments are named values
 * that are stored with a job, such as its intermediate results.
 */
#include "driver/sql/jobs.h"
#include "util/error.h"

/* The caller has advanced to the first row. */
int jobq__sql_read_attachments(jobq__sql_rows *rows, jobq_attachments *params)
{
    enum { KEY, VALUE };
    jobq__buf items = {0};
    int rc;

    do {
        jobq_kv item = {0};
        const bool copied = rows->copy(rows, KEY, params->out, &item.key) &&
                            rows->copy(rows, VALUE, params->out, &item.value);

        jobq__buf_add(&items, &item, sizeof(item));
        rc = copied ? rows->next(rows) : jobq__error_nomem();
    } while (rc > 0);
    params->item_count = items.n / sizeof(jobq_kv);
    params->items = jobq__sql_move_to_batch(&items, params->out, &rc);
    return rc;
}
