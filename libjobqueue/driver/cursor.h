/* SPDX-License-Identifier: MIT
 *
 * Paging cursors. A cursor is the sort key of a page's last job: three integers separated by dots.
 * Blocked jobs are listed by group, so their cursors continue with a colon and the group's name.
 */
#ifndef JOBQ_DRIVER_CURSOR_H
#define JOBQ_DRIVER_CURSOR_H

#include <jobqueue/inspect.h>
#include <stdio.h>
#include <string.h>

#include "driver/common.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    bool set; /* false: start at the first job */
    int64_t part[3];
} jobq__cursor;

static inline int jobq__cursor_read(jobq_slice text, jobq__cursor *out)
{
    const char *p = text.p;
    size_t n = text.n;

    memset(out, 0, sizeof(*out));
    if (!p)
        return 0;
    for (int i = 0; i < 3; i++) {
        const char *dot = memchr(p, '.', n);
        size_t len = dot ? (size_t)(dot - p) : n;

        if ((i < 2) != (dot != NULL) || !jobq__str_int(p, len, &out->part[i]))
            return jobq__error_invalid_cursor();
        p += len + 1;
        n -= len + (dot != NULL);
    }
    out->set = true;
    return 0;
}

/* Decodes the cursor of a listing. *group_out points into it, and is absent unless the listing
 * continues after a blocked job. */
static inline int jobq__cursor_read_with_group(const jobq_list_params *l, jobq__cursor *out,
                                               jobq_slice *group_out)
{
    const char *text = l->after.p;
    const char *colon = text && l->state == JOBQ_BLOCKED ? memchr(text, ':', l->after.n) : NULL;
    const size_t key_length = colon ? (size_t)(colon - text) : l->after.n;
    const int rc = jobq__cursor_read(jobq__slice(text, key_length), out);

    *group_out = colon ? jobq__slice(colon + 1, l->after.n - key_length - 1) : jobq__slice(NULL, 0);
    if (rc == 0 && text && l->state == JOBQ_BLOCKED &&
        (group_out->n == 0 || group_out->n > JOBQ_GROUP_MAX))
        return jobq__error_invalid_cursor();
    return rc;
}

static inline int jobq__cursor_write(const int64_t part[3], jobq_batch *out, jobq_slice *text_out)
{
    char text[80];
    int n = snprintf(text, sizeof(text), "%lld.%lld.%lld", (long long)part[0], (long long)part[1],
                     (long long)part[2]);

    *text_out = jobq_batch_copy(out, text, (size_t)n);
    return text_out->p ? 0 : jobq__error_nomem();
}

/* Appends a colon and a group's name to a cursor. */
static inline int jobq__cursor_add_group(jobq_slice *cursor, jobq_slice group, jobq_batch *out)
{
    char *text = jobq_batch_alloc(out, cursor->n + 1 + group.n + /* NUL */ 1);

    if (!text)
        return jobq__error_nomem();
    memcpy(text, cursor->p, cursor->n);
    text[cursor->n] = ':';
    memcpy(text + cursor->n + 1, group.p, group.n);
    *cursor = jobq__slice(text, cursor->n + 1 + group.n);
    return 0;
}

/* Sets the cursor of the job that was just added to the listing. */
static inline int jobq__cursor_set(const int64_t part[3], jobq_list_params *l)
{
    jobq_record *job = l->out->last;
    int rc = jobq__cursor_write(part, l->out, &job->cursor);

    if (rc == 0 && l->state == JOBQ_BLOCKED && job->group.p)
        rc = jobq__cursor_add_group(&job->cursor, job->group, l->out);
    l->last = job->cursor;
    return rc;
}

#endif
