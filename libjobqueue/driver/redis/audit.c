/* SPDX-License-Identifier: MIT
 *
 * Verifies that every job is in exactly one state. scripts/audit.lua checks one page per call. An
 * inconsistent job is reported as an "orphan".
 */
#include <string.h>

#include "driver/output.h"
#include "driver/redis/redis.h"
#include "util/error.h"

/* A cursor is "section.position". The section is one character that names the key being checked
 * (SECTIONS in audit.lua). The position is a stream entry id or a SCAN cursor. */
static bool is_cursor(jobq_slice cursor)
{
    static const char sections[] = "JIHGFEDCBA9876543210rdoxbina";
    const char *p = cursor.p;

    if (cursor.n < 2 || !memchr(sections, p[0], strlen(sections)) || p[1] != '.')
        return false;
    for (size_t i = 2; i < cursor.n; i++)
        if ((p[i] < '0' || p[i] > '9') && p[i] != '-')
            return false;
    return true;
}

static int read_orphan(rds_iter *iter, jobq_audit *audit, jobq_orphan_record ***tail)
{
    jobq_slice id = jobq__redis_next_string(iter);
    const unsigned states = (unsigned)jobq__redis_next_int(iter);
    const bool ownerless = jobq__redis_next_int(iter) != 0;

    id = jobq_batch_copy(audit->out, id.p, id.n);
    return id.p ? jobq__orphan_add(audit, tail, id, /* seq */ 0, states, ownerless)
                : jobq__error_nomem();
}

/* The reply is the next cursor, the number of consistent jobs in each of the six states, and the
 * list of orphans. */
static int read_page(rds_store *store, const rds_reply *reply, jobq_audit *audit)
{
    rds_iter iter = {reply, 0}, orphans;
    jobq_orphan_record **tail = &audit->orphans;
    jobq_slice next = jobq__redis_next_string(&iter);
    int rc = 0;

    if (reply->count != 8)
        return jobq__redis_protocol_error(store);
    for (int i = 0; i < 6; i++)
        audit->seen[i] = jobq__redis_next_int(&iter);
    orphans = (rds_iter){reply->item[7], 0};
    while (jobq__redis_has_next(&orphans) && rc == 0)
        rc = read_orphan(&orphans, audit, &tail);
    if (rc == 0 && next.n > 0) {
        audit->next = jobq_batch_copy(audit->out, next.p, next.n);
        rc = audit->next.p ? 0 : jobq__error_nomem();
    }
    return rc;
}

int jobq__redis_audit(void *handle, jobq_audit *audit)
{
    const size_t limit = audit->limit < RDS_BATCH ? audit->limit : RDS_BATCH;
    rds_store *store = handle;
    rds_reply *reply;
    int rc;

    audit->next = jobq__slice(NULL, 0);
    audit->orphans = NULL;
    memset(audit->seen, 0, sizeof(audit->seen));
    if (audit->after.p && !is_cursor(audit->after))
        return jobq__error_invalid_cursor();
    rc = jobq__redis_begin_operation(store);
    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_AUDIT, &audit->queue, 1, /* argc */ 2);
    jobq__redis_add_int(&store->conn, limit ? (int64_t)limit : 1);
    jobq__redis_add_slice(&store->conn, audit->after);
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    return rc ? rc : read_page(store, reply, audit);
}
