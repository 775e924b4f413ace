/* SPDX-License-Identifier: MIT
 *
 * The cursors of SQL listings. A cursor is the rank, time and seq of a page's last job, as in
 * "19.1700000000000.42".
 *
 * Blocked jobs are sorted by lane first, so their cursors end with it, as in
 * "19.1700000000000.42:61636d65". It is in hexadecimal, because users copy cursors and a lane may
 * contain control characters.
 */
#ifndef JOBQ_DRIVER_CURSOR_H
#define JOBQ_DRIVER_CURSOR_H

#include <jobqueue/inspect.h>
#include <stdio.h>
#include <string.h>

#include "driver/common.h"
#include "util/error.h"
#include "util/str.h"

enum { JOBQ__CURSOR_PARTS = 3 };

typedef struct {
    bool set;                         /* false: start at the first job */
    int64_t part[JOBQ__CURSOR_PARTS]; /* rank, time, seq */
} jobq__cursor;

/* An absent text selects the first page. */
static inline int jobq__cursor_read(jobq_slice text, jobq__cursor *out)
{
    const char *p = text.p;
    size_t n = text.n;

    memset(out, 0, sizeof(*out));
    if (!p)
        return 0;
    for (int i = 0; i < JOBQ__CURSOR_PARTS; i++) {
        const char *dot = memchr(p, '.', n);
        const size_t length = dot ? (size_t)(dot - p) : n;
        const bool needs_dot = i + 1 < JOBQ__CURSOR_PARTS;

        if (needs_dot != (dot != NULL) || !jobq__str_int(p, length, &out->part[i]))
            return jobq__error_invalid_cursor();
        if (dot) {
            p = dot + 1;
            n -= length + 1;
        }
    }
    out->set = true;
    return 0;
}

static inline int jobq__cursor_decode_hex_group(const char *hex, size_t n, jobq_batch *out,
                                                jobq_slice *group_out)
{
    unsigned char group[JOBQ_LANE_MAX];

    if (n == 0 || n % 2 != 0 || n / 2 > sizeof(group))
        return jobq__error_invalid_cursor();
    for (size_t i = 0; i < n / 2; i++) {
        const int high = jobq__hex_digit(hex[2 * i]), low = jobq__hex_digit(hex[2 * i + 1]);

        if (high < 0 || low < 0)
            return jobq__error_invalid_cursor();
        group[i] = (unsigned char)(high * 16 + low);
    }
    *group_out = jobq_batch_copy(out, group, n / 2);
    return group_out->p ? 0 : jobq__error_nomem();
}

/* *group_out is set only for a listing of blocked jobs, and is left unchanged on its first page. */
static inline int jobq__cursor_read_with_group(const jobq_list_params *list, jobq__cursor *out,
                                               jobq_slice *group_out)
{
    const char *text = list->after.p, *colon;
    size_t key_length;
    int rc;

    if (!text || list->state != JOBQ_BLOCKED)
        return jobq__cursor_read(list->after, out);

    colon = memchr(text, ':', list->after.n);
    key_length = colon ? (size_t)(colon - text) : list->after.n;
    rc = jobq__cursor_read(jobq__slice(text, key_length), out);
    if (rc < 0)
        return rc;
    if (!colon)
        return jobq__error_invalid_cursor();
    return jobq__cursor_decode_hex_group(colon + 1, list->after.n - key_length - 1, list->out,
                                         group_out);
}

static inline int jobq__cursor_write(const int64_t part[JOBQ__CURSOR_PARTS], jobq_batch *out,
                                     jobq_slice *text_out)
{
    char text[80];
    int n = snprintf(text, sizeof(text), "%lld.%lld.%lld", (long long)part[0], (long long)part[1],
                     (long long)part[2]);

    *text_out = jobq_batch_copy(out, text, (size_t)n);
    return text_out->p ? 0 : jobq__error_nomem();
}

static inline int jobq__cursor_add_group(jobq_slice *cursor, jobq_slice group, jobq_batch *out)
{
    char *text = jobq_batch_alloc(out, cursor->n + 1 + 2 * group.n + /* NUL */ 1);

    if (!text)
        return jobq__error_nomem();
    memcpy(text, cursor->p, cursor->n);
    text[cursor->n] = ':';
    jobq__put_hex(text + cursor->n + 1, group.p, group.n);
    *cursor = jobq__slice(text, cursor->n + 1 + 2 * group.n);
    return 0;
}

/* Formats the sort key `part` as the cursor of the job that was just added to the listing, and also
 * stores it in list->last. */
static inline int jobq__cursor_set(const int64_t part[JOBQ__CURSOR_PARTS], jobq_list_params *list)
{
    jobq_record *job = list->out->last;
    int rc = jobq__cursor_write(part, list->out, &job->cursor);

    if (rc == 0 && list->state == JOBQ_BLOCKED && job->group.p)
        rc = jobq__cursor_add_group(&job->cursor, job->group, list->out);
    list->last = job->cursor;
    return rc;
}

#endif
