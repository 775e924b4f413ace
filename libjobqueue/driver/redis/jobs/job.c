/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes jobs and their metadata, whose formats are described in job.lua and
 * metadata.lua in scripts/includes. Decoding also applies what is stored beside a stream entry:
 *
 *   since the entry was written                  field             effect on the metadata
 *   Redis has delivered it                       deliveries        is added
 *   the job has got its first attachment         has_attachments   sets the flag
 *   someone has asked to cancel the job          cancel_request    replaces `cancel`
 *   the job was "rescued" from a dead worker     rescue_counters   replaces two counters
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

/* 8 bytes each for `crashes` and `stalls`. */
enum { RESCUE_COUNTERS_SIZE = 16 };

/* Offsets in the fixed-size prefix of an encoded job. */
enum {
    FORMAT_AT = 0,
    FLAGS_AT = 1,
    ID_SIZE_AT = 2,
    NAME_SIZE_AT = 3,
    KEY_SIZE_AT = 4,
    VERSION_AT = 6,
    HEADER_SIZE_AT = 10,
    GROUP_SIZE_AT = 14
};

enum { META_FLAGS_AT = 0, META_NUMBERS_AT = 1, META_HAS_ATTACHMENTS_AT = RDS_META_SIZE - 1 };

/* ---- little-endian integers ------------------------------------------------------------------ */

uint64_t jobq__redis_read_le(const void *p, int n)
{
    const unsigned char *bytes = p;
    uint64_t value = 0;

    for (int i = n - 1; i >= 0; i--)
        value = value << 8 | bytes[i];
    return value;
}

void jobq__redis_write_le(jobq__buf *out, uint64_t value, int n)
{
    for (int i = 0; i < n; i++)
        jobq__buf_addc(out, (char)(value >> (8 * i)));
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Encodes a pushed job. split_job reads the same layout. */
void jobq__redis_write_job(jobq__buf *out, const jobq_push *item)
{
    int flags = (item->fresh_id ? 0 : RDS_CUSTOM_ID) | (item->unique.p ? RDS_UNIQUE : 0) |
                (item->header.p ? RDS_HEADER : 0) | (item->body.p ? RDS_BODY : 0) |
                (item->group.p ? RDS_GROUP : 0) | (item->journaled ? RDS_JOURNALED : 0) |
                (item->tracked ? RDS_TRACKED : 0) | (item->dedup_ms ? RDS_DEDUP : 0);

    jobq__buf_addc(out, RDS_JOB_FORMAT);
    jobq__buf_addc(out, (char)flags);
    jobq__redis_write_le(out, item->id.n, 1);
    jobq__redis_write_le(out, item->name.n, 1);
    jobq__redis_write_le(out, item->unique.n, 2);
    jobq__redis_write_le(out, (uint32_t)item->version, 4);
    jobq__redis_write_le(out, item->header.n, 4);
    jobq__redis_write_le(out, item->group.n, 1);

    jobq__buf_add(out, item->id.p, item->id.n);
    jobq__buf_add(out, item->name.p, item->name.n);
    jobq__buf_add(out, item->unique.p, item->unique.n);
    jobq__buf_add(out, item->group.p, item->group.n);
    if (item->dedup_ms)
        jobq__redis_write_le(out, (uint64_t)item->dedup_ms, RDS_DEDUP_SIZE);
    jobq__buf_add(out, item->header.p, item->header.n);
    jobq__buf_add(out, item->body.p, item->body.n);
}

/* Only a restore writes metadata from C. `fields` must have the same order as in read_metadata. The
 * receiving queue assigns a new sequence. */
void jobq__redis_write_metadata(jobq__buf *out, const jobq_record *job)
{
    const jobq_counters *counters = &job->counters;
    const bool has_detail = job->error.p || job->stored_result.p || job->history_count;
    const int64_t fields[] = {counters->deliveries,     job->fence,
                              job->enqueued_at_ms,      job->deadline_base_ms,
                              job->available_at_ms,     /* sequence */ 0,
                              counters->failures,       counters->crashes,
                              counters->releases,       counters->stalls,
                              counters->snoozes,        counters->snoozed_since_ms,
                              counters->snoozed_for_ms, counters->suspensions,
                              counters->due_since_ms};

    jobq__buf_addc(out,
                   (char)(RDS_META_HAS_DETAIL * has_detail + RDS_META_CANCEL_UNIT * job->cancel +
                          RDS_META_ADMISSION_UNIT * job->admission));
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(fields); i++)
        jobq__redis_write_le(out, (uint64_t)fields[i], 8);
    jobq__buf_addc(out, (char)job->has_attachments);
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool copy_field(jobq_batch *out, jobq_slice *to, jobq_slice from)
{
    *to = jobq_batch_copy(out, from.p, from.n);
    return to->p != NULL;
}

/* An entry that cannot be decoded is delivered as a job named "malformed", so that it neither
 * disappears nor blocks the queue. */
static bool read_malformed(const rds_stored_job *stored, bool omits_payload, jobq_batch *out,
                           jobq_record *record)
{
    char id[80];
    int n = snprintf(id, sizeof(id), "malformed-%d-%.*s", stored->stream, (int)stored->entry_id.n,
                     (const char *)stored->entry_id.p);

    if (n >= (int)sizeof(id)) /* cannot happen with a valid entry id */
        n = sizeof(id) - 1;
    if (!record->id.p && !copy_field(out, &record->id, jobq__slice(id, (size_t)n)))
        return false;
    record->version = 1;
    return copy_field(out, &record->name, jobq__slice_text("malformed")) &&
           (omits_payload || copy_field(out, &record->body, stored->job));
}

/* The parts of an encoded job that follow its prefix. A part that the job lacks is empty. */
typedef struct {
    jobq_slice id, name, unique_key, group, dedup_window, header, body;
} job_parts;

/* Moves the first n bytes of *rest to *part_out. Returns false if there are fewer. */
static inline bool take(jobq_slice *rest, size_t n, jobq_slice *part_out)
{
    if (rest->n < n)
        return false;
    *part_out = jobq__slice(rest->p, n);
    *rest = jobq__slice((const char *)rest->p + n, rest->n - n);
    return true;
}

/* Returns false if the job is malformed. With `omits_payload`, the header and body may be
 * missing. */
static bool split_job(jobq_slice job, bool omits_payload, job_parts *parts)
{
    const unsigned char *prefix = job.p;
    size_t key_size, dedup_size, header_size;
    jobq_slice rest;

    if (job.n < RDS_JOB_PREFIX_SIZE || prefix[FORMAT_AT] != RDS_JOB_FORMAT)
        return false;
    key_size = jobq__redis_read_le(prefix + KEY_SIZE_AT, 2);
    dedup_size = prefix[FLAGS_AT] & RDS_DEDUP ? RDS_DEDUP_SIZE : 0;
    header_size = omits_payload ? 0 : jobq__redis_read_le(prefix + HEADER_SIZE_AT, 4);

    rest = jobq__slice(prefix + RDS_JOB_PREFIX_SIZE, job.n - RDS_JOB_PREFIX_SIZE);
    return take(&rest, prefix[ID_SIZE_AT], &parts->id) &&
           take(&rest, prefix[NAME_SIZE_AT], &parts->name) &&
           take(&rest, key_size, &parts->unique_key) &&
           take(&rest, prefix[GROUP_SIZE_AT], &parts->group) &&
           take(&rest, dedup_size, &parts->dedup_window) &&
           take(&rest, header_size, &parts->header) && take(&rest, rest.n, &parts->body);
}

/* Returns false if out of memory. */
static bool read_pushed_fields(const rds_stored_job *stored, bool omits_payload, jobq_batch *out,
                               jobq_record *record, uint8_t *token_flags_out)
{
    const unsigned char *prefix = stored->job.p;
    job_parts parts;
    uint8_t flags;

    if (!split_job(stored->job, omits_payload, &parts))
        return read_malformed(stored, omits_payload, out, record);

    flags = prefix[FLAGS_AT];
    *token_flags_out = flags & RDS_JOB_FLAGS;
    record->journaled = flags & RDS_JOURNALED;
    record->tracked = flags & RDS_TRACKED;
    record->version = (int32_t)jobq__redis_read_le(prefix + VERSION_AT, 4);
    record->dedup_ms =
        (int64_t)jobq__redis_read_le(parts.dedup_window.p, (int)parts.dedup_window.n);

    if (!copy_field(out, &record->id, parts.id) || !copy_field(out, &record->name, parts.name))
        return false;
    if ((flags & RDS_UNIQUE) && !copy_field(out, &record->unique, parts.unique_key))
        return false;
    if (parts.group.n > 0 && !copy_field(out, &record->group, parts.group))
        return false;
    if (omits_payload)
        return true;
    if ((flags & RDS_HEADER) && !copy_field(out, &record->header, parts.header))
        return false;
    if (flags & RDS_BODY)
        return copy_field(out, &record->body, parts.body);
    return true;
}

/* A job without metadata takes its times from the id that Redis has given its stream entry,
 * "milliseconds-sequence".
 *
 * Each retry gets a new entry, whose deliveries Redis counts from 0. In a job's third attempt, the
 * metadata thus says 2, and Redis says 1. `fence` counts deliveries too, but is never reset. */
static void read_metadata(const rds_stored_job *stored, jobq_record *record)
{
    int64_t *const fields[] = {&record->counters.deliveries,     &record->fence,
                               &record->enqueued_at_ms,          &record->deadline_base_ms,
                               &record->available_at_ms,         &record->sequence,
                               &record->counters.failures,       &record->counters.crashes,
                               &record->counters.releases,       &record->counters.stalls,
                               &record->counters.snoozes,        &record->counters.snoozed_since_ms,
                               &record->counters.snoozed_for_ms, &record->counters.suspensions,
                               &record->counters.due_since_ms};
    const uint8_t *meta = stored->meta.p;
    rds_entry_id entry = {0, 0};

    if (stored->meta.n != RDS_META_SIZE) {
        jobq__redis_parse_entry_id(stored->entry_id, &entry);
        record->counters.deliveries = record->fence = stored->deliveries;
        record->enqueued_at_ms = record->deadline_base_ms = record->available_at_ms =
            (int64_t)entry.ms;
        record->sequence = (int64_t)entry.seq;
        return;
    }

    record->cancel = meta[META_FLAGS_AT] % RDS_META_ADMISSION_UNIT / RDS_META_CANCEL_UNIT;
    record->admission = meta[META_FLAGS_AT] / RDS_META_ADMISSION_UNIT;
    record->has_attachments |= meta[META_HAS_ATTACHMENTS_AT] == 1;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(fields); i++)
        *fields[i] = (int64_t)jobq__redis_read_le(meta + META_NUMBERS_AT + 8 * i, 8);
    /* The additions are unsigned, so that damaged data cannot cause a signed overflow. */
    record->counters.deliveries =
        (int64_t)((uint64_t)record->counters.deliveries + (uint64_t)stored->deliveries);
    record->fence = (int64_t)((uint64_t)record->fence + (uint64_t)stored->deliveries);
}

int jobq__redis_read_job(const rds_stored_job *stored, bool omits_payload, jobq_batch *out,
                         jobq_record *record, uint8_t *flags_out)
{
    uint8_t flags = 0;

    if (!read_pushed_fields(stored, omits_payload, out, record, &flags))
        return jobq__error_nomem();

    record->has_attachments = stored->has_attachments;
    read_metadata(stored, record);
    if (stored->meta.n == RDS_META_SIZE)
        flags |= RDS_HAS_METADATA;
    record->priority = stored->stream % RDS_PRIORITIES;

    if (stored->cancel_request.n == 1)
        record->cancel = (uint8_t)(*(const char *)stored->cancel_request.p - '0');
    if (stored->rescue_counters.n == RESCUE_COUNTERS_SIZE) {
        record->counters.crashes = (int64_t)jobq__redis_read_le(stored->rescue_counters.p, 8);
        record->counters.stalls =
            (int64_t)jobq__redis_read_le((const char *)stored->rescue_counters.p + 8, 8);
        record->was_rescued = true;
        flags |= RDS_RESCUED;
    }
    *flags_out = flags;
    return 0;
}
