/* SPDX-License-Identifier: MIT
 *
 * Internals of jobq_info, a snapshot of a stored job.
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
    jobq_slice group;  /* as the job was pushed, unlike the record's lane; absent = none */
    jobq__arena arena; /* owns the decoded fields */
    bool header_read, header_is_valid, result_read;
    bool deleted;           /* the job was deleted and is reconstructed from its failure hook */
    const char *blocked_by; /* static, or NULL */
    const char *cursor;     /* of the scan that returned the job, or NULL */
    int64_t blocked_until_ms;
    jobq__header header;
    jobq_slice visible_body, arguments; /* absent until they are needed */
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

/* Returns the value of a context entry, which is absent if there is none. Decodes `header`. */
jobq_slice jobq__info_context(const jobq_info *info, const char *key);
/* Whether the job has the argument "NAME=VALUE". */
bool jobq__info_has_argument(const jobq_info *info, const char *selector);
/* Whether the body was omitted, but is needed to show the arguments, or else to test `selector`
 * unless that is NULL. */
bool jobq__info_needs_body(const jobq_info *info, const char *selector);
/* Makes a done job that is kept without its payload show the arguments of its summary. */
void jobq__info_copy_arguments(jobq_info *info, const jobq_info *summary);
/* Whether the payload consists of the arguments and a framework's envelope. */
bool jobq__info_has_envelope(const jobq_info *info);

#endif
