/* SPDX-License-Identifier: MIT
 *
 * Internals of jobq_info and jobq_list.
 */
#ifndef JOBQ_CORE_ADMIN_LIST_H
#define JOBQ_CORE_ADMIN_LIST_H

#include <jobqueue/inspect.h>

#include "core/job/result.h"
#include "core/queue.h"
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
    jobq__arena arena; /* owns the decoded fields */
    bool header_read, options_built, result_read;
    bool deleted;           /* the job was deleted and is reconstructed from its failure hook */
    const char *blocked_by; /* static, or NULL */
    int64_t blocked_until_ms;
    jobq__header header;
    jobq__stored_result result;
    jobq__info_option *options;
    size_t option_count;
};

/* Loads the dead job that a failure hook (the internal job that runs its `failed` callback) refers
 * to. If the job has since been retried or deleted, the details of the failure come from the hook's
 * body. */
int jobq__info_for_failure_hook(jobq_queue *queue, const jobq_record *hook, jobq_info **info_out);

/* Copies a job into one block in the arena, for another process of the same worker. Returns an
 * absent slice if out of memory. */
jobq_slice jobq__info_pack(const jobq_info *info, jobq__arena *arena);
/* The reverse of jobq__info_pack. Returns NULL if out of memory. */
jobq_info *jobq__info_unpack(jobq_slice packed);

/* Like jobq_queue_find, but searches only the queue `queue_name` unless that is absent. */
int jobq__info_find(jobq_queue *queue, jobq_slice queue_name, const char *id, size_t n,
                    jobq_info **info_out);

/* Describes a job from a copy of its push, without contacting the store. Returns NULL if there is
 * no memory. */
jobq_info *jobq__info_from_push(const jobq_push *push, jobq_state state);

/* Makes a list of the records in `batch`, whose memory it takes over even if it fails. */
int jobq__list_from_batch(jobq_batch *batch, jobq_list **list_out);
/* Loads one page of 1 to 1000 jobs. The caller owns *list_out. */
int jobq__list_load(jobq_queue *queue, const jobq_list_params *params, jobq_list **list_out);
/* Calls `visit` for each page of a listing until it returns a value other than 0. Returns that
 * value, 0 after the last page, or the store's error. */
int jobq__list_each_page(jobq__store *store, jobq_list_params params,
                         int (*visit)(void *context, const jobq_batch *page), void *context);
/* Calls the application's progress callback, if any. Returns JOBQ_ECALLBACK if it aborts. */
int jobq__report_progress(int (*progress)(void *user_data, int64_t done), void *user_data,
                          int64_t done);

#endif
