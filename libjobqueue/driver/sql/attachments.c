/* SPDX-License-Identifier: MIT */
#include "driver/sql/jobs.h"
#include "util/error.h"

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
