/* SPDX-License-Identifier: MIT
 *
 * Internals of jobq_info, a snapshot of a stored job.
 *
 * A record is a job as the driver has read it. Its header is its encoded options, its body is its
 * encoded payload, and its arguments are the payload's named values, such as order_id=42. A slice
 * is absent if its pointer is NULL.
 */
#ifndef JOBQ_CORE_JOB_INFO_H
#define JOBQ_CORE_JOB_INFO_H

#include <jobqueue/inspect.h>

#include "core/job/result.h"
#include "driver/driver.h"
#include "payload/header.h"

/* A reference-counted page of records, shared by the jobq_info objects that point into it. */
typedef struct {
    jobq_batch batch;
    size_t refcount;
} jobq__page;

typedef struct jobq__info_option jobq__info_option;

struct jobq_info {
    jobq__page *page;
    const jobq_record *record;
    jobq_slice group;  /* record->group without its internal suffix; absent = none */
    jobq__arena arena; /* owns the decoded fields */
    bool header_read, header_is_valid, result_read;
    /* The job was deleted before its `failed` callback ran. The snapshot has only what was queued
     * for that callback. */
    bool deleted;
    const char *blocked_by; /* what holds the job back: a static string, or NULL */
    const char *cursor;     /* of the scan that returned the job, or NULL */
    int64_t blocked_until_ms;
    jobq__header header;
    jobq_slice visible_body; /* with sensitive values redacted; absent until needed */
    jobq_slice arguments;    /* a MessagePack map; absent until needed */
    jobq__stored_result result;
    jobq__info_option *options;
    size_t option_count;
};

/* Returns an empty page with one reference, or NULL if out of memory. */
jobq__page *jobq__page_new(void);
/* Drops a reference, and frees the page with the last one. Accepts NULL. */
void jobq__page_release(jobq__page *p);

/* Describes a record of the page, to which it adds a reference. Returns NULL if out of memory. */
jobq_info *jobq__info_new(jobq__page *p, const jobq_record *record);
/* Describes a job from a copy of its push, without contacting the store. Returns NULL if there is
 * no memory. */
jobq_info *jobq__info_from_push(const jobq_push *push, jobq_state state);

/* Looks up a key in the job's context, the map of strings that is stored with it. The result is
 * absent if the key is missing. Afterwards, info->header is decoded. */
jobq_slice jobq__info_context(const jobq_info *info, const char *key);
/* Whether the job has the argument "NAME=VALUE". */
bool jobq__info_has_argument(const jobq_info *info, const char *selector);
/* Listings omit large bodies. Returns whether the caller must fetch this one to test `selector`
 * ("NAME=VALUE") or, if `selector` is NULL, to show the arguments. */
bool jobq__info_needs_body(const jobq_info *info, const char *selector);
/* Gives a done job, whose payload is no longer stored, the arguments from `summary`: the same job
 * as the history of completed jobs has it (core/history.h). */
void jobq__info_copy_arguments(jobq_info *info, const jobq_info *summary);
/* Whether the payload is a framework's own message, with the arguments in a separate
 * "$arguments". */
bool jobq__info_has_envelope(const jobq_info *info);

#endif
