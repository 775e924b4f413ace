/* SPDX-License-Identifier: MIT
 *
 * Encodes the data of a settlement for settle.lua.
 */
#include "driver/redis/settle_data.h"
#include <jobqueue/sys/array.h>

#define MAX_RETENTION_MS ((int64_t)1 << 44) /* over 500 years */

static void write_optional(jobq__buf *out, jobq_slice value)
{
    jobq__buf_addc(out, value.p != NULL);
    jobq__redis_write_le(out, value.p ? value.n : 0, 4);
    jobq__buf_add(out, value.p, value.n);
}

/* `operand` is the one number that the operation itself needs:
 *
 *     done   how long to keep the job
 *     retry  the delay
 *     dead   why it died and how long to keep it, as reason + RDS_REASON_RANGE * retention
 *     other  0, which is unused */
static void write_changes(jobq__buf *out, const jobq_settlement *settlement, int64_t operand)
{
    const jobq_counters *counters = &settlement->counters;
    const int64_t values[] = {operand,
                              counters->failures,
                              counters->crashes,
                              counters->releases,
                              counters->stalls,
                              counters->snoozes,
                              counters->snoozed_since_ms,
                              counters->snoozed_for_ms,
                              counters->suspensions};
    const bool has_result = settlement->op == JOBQ_OP_DONE || settlement->op == JOBQ_OP_DEAD;
    const jobq_slice absent = {0};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(values); i++)
        jobq__redis_write_le(out, (uint64_t)values[i], 8);
    write_optional(out, settlement->error);
    write_optional(out, settlement->history);
    write_optional(out, has_result ? settlement->stored_result : absent);
    write_optional(out, settlement->op == JOBQ_OP_BLOCK ? settlement->group : absent);
}

static void write_revision(jobq__buf *out, const jobq_settlement *settlement)
{
    jobq__buf_addc(out, (char)settlement->priority);
    write_optional(out, settlement->group);
    write_optional(out, settlement->header);
    jobq__buf_add(out, settlement->body.p, settlement->body.n);
}

/* The retention is capped so that it fits into one integer with the reason. 0 means forever. */
static int64_t retention_ms(const jobq_settlement *settlement)
{
    return jobq__min(jobq__max(settlement->keep_ms, 0), MAX_RETENTION_MS);
}

int jobq__redis_write_settle_data(jobq__buf *out, const jobq_settlement *settlement,
                                  bool was_rescued)
{
    switch (settlement->op) {
    case JOBQ_OP_DONE:
        write_changes(out, settlement, settlement->keep_ms);
        return settlement->keep_tombstone ? RDS_OP_RETAIN_TOMBSTONE : RDS_OP_RETAIN;

    case JOBQ_OP_RETRY:
        write_changes(out, settlement, settlement->delay_ms);
        if (settlement->body.p)
            write_revision(out, settlement);
        return settlement->awaits ? RDS_OP_AWAIT : RDS_OP_RETRY;

    case JOBQ_OP_REQUEUE:
        if (settlement->error.p || settlement->history.p)
            write_changes(out, settlement, /* operand */ 0);
        return was_rescued ? RDS_OP_REQUEUE_RESCUED : RDS_OP_REQUEUE;

    case JOBQ_OP_FREE_KEY:
        return RDS_OP_RELEASE_KEY;

    case JOBQ_OP_PROGRESS:
        jobq__buf_add(out, settlement->stored_result.p, settlement->stored_result.n);
        return RDS_OP_PROGRESS;

    case JOBQ_OP_STARTED:
        return RDS_OP_STARTED;

    case JOBQ_OP_BLOCK:
        write_changes(out, settlement, /* operand */ 0);
        return RDS_OP_BLOCK;

    default: /* JOBQ_OP_DEAD */
        write_changes(out, settlement,
                      settlement->reason + RDS_REASON_RANGE * retention_ms(settlement));
        return RDS_OP_MARK_DEAD;
    }
}
