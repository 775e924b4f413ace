/* SPDX-License-Identifier: MIT
 *
 * The store layer, through which the rest of the library calls drivers. It connects on first use
 * and after a fork, validates arguments, and splits requests that exceed the driver's limit.
 *
 * Most jobq__store_* functions wrap the operation of that name, which interface/ documents. They
 * return 0 or an error code unless stated otherwise. The last sections are helpers for drivers.
 */
#ifndef JOBQ_DRIVER_DRIVER_H
#define JOBQ_DRIVER_DRIVER_H

#include <jobqueue/conf.h>

#include "driver/interface.h"
#include "util/buf.h"

/* ---- results --------------------------------------------------------------------------------- */

/* A zero-initialized batch is empty. */
struct jobq_batch {
    jobq__arena arena;
    jobq_record *first, *last;
    size_t count;
    jobq_worker_record *first_worker, *last_worker;
};
void jobq__batch_reset(jobq_batch *batch); /* empties the batch but keeps its memory */
void jobq__batch_free(jobq_batch *batch);
/* An absent slice stays absent. Returns false if out of memory. */
bool jobq__batch_copy_slice(jobq_batch *batch, jobq_slice *to, jobq_slice from);

/* ---- store handles --------------------------------------------------------------------------- */

typedef struct jobq__store jobq__store;

/* Parses the DSN and selects the driver, without connecting. A NULL DSN means $JOBQUEUE_DSN or the
 * default. The DSN's options are merged into `conf`, whose own values take precedence. */
int jobq__store_new(const char *dsn, jobq_conf *conf, jobq__store **store_out);
/* Creates another handle to the same store, even if the environment or working directory has
 * changed. `conf` must be a copy of the original's configuration. */
int jobq__store_clone(const jobq__store *store, jobq_conf *conf, jobq__store **clone_out);
void jobq__store_free(jobq__store *store);
void jobq__store_disconnect(jobq__store *store);
bool jobq__store_is_open(const jobq__store *store); /* by this process */
const jobq_driver *jobq__store_driver(const jobq__store *store);
const char *jobq__store_masked_dsn(const jobq__store *store);
const char *jobq__store_connection(const jobq__store *store); /* its name, such as "default" */
/* Returns the absolute path of the store's file, or NULL if it has none. */
const char *jobq__store_file(const jobq__store *store);
/* Whether the store is a file that does not exist yet. */
bool jobq__store_file_is_missing(const jobq__store *store);
/* For workers: lets the store create its file although no DSN was given. */
void jobq__store_allow_default_file(jobq__store *store);

/* Creates or migrates the schema. */
int jobq__store_schema(jobq__store *store);
int jobq__store_schema_version(jobq__store *store, int64_t *version_out);

/* ---- pushing and running jobs ---------------------------------------------------------------- */

/* Pushes the items in chunks of the driver's max_batch. If a chunk fails, earlier chunks stay
 * stored, and the items of this and all later chunks have the error code as their result. */
int jobq__store_push(jobq__store *store, jobq_push *items, size_t n);

/* If the store rejects a value, the settlements are retried one by one. Sets exchange->settled if
 * every settlement has a known result, even if the call fails.
 *
 * If a settlement is skipped because another transaction has locked its job, that job must stay on
 * the running list. The new list is then not sent, and running_count is set to 0. */
int jobq__store_exchange(jobq__store *store, jobq_exchange *exchange);
/* After a failed exchange, this is the result of each settlement that is not known to be
 * committed. */
enum { JOBQ__UNCONFIRMED = 1 };

int jobq__store_renew(jobq__store *store, jobq_renewal *params);
int jobq__store_deregister(jobq__store *store, jobq_slice worker);
int jobq__store_list_reserved(jobq__store *store, jobq_slice worker, jobq_batch *out);
int jobq__store_workers(jobq__store *store, jobq_batch *out); /* live workers */
/* Live workers, and workers whose lease has expired but which still hold jobs. */
int jobq__store_leases(jobq__store *store, jobq_batch *out);
/* Returns JOBQ_WAIT_* or an error code. */
int jobq__store_wait(jobq__store *store, const jobq_wait *params);
int jobq__store_watch(jobq__store *store, jobq_watch *params);
int jobq__store_maintain(jobq__store *store, jobq_maintenance *params);

/* ---- inspecting jobs and queues -------------------------------------------------------------- */

/* Searches all queues if `queue` is absent. */
int jobq__store_find(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_batch *out);
/* The same, but leaves out a body or result of more than JOBQ_LARGE_BYTES. */
int jobq__store_find_brief(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_batch *out);
/* Appends the jobs that exist, from any queue and in any order. Up to max_batch distinct ids. */
int jobq__store_find_many(jobq__store *store, const jobq_slice *ids, size_t count, bool omits_large,
                          jobq_batch *out);
int jobq__store_list(jobq__store *store, jobq_list_params *params);
int jobq__store_counts(jobq__store *store, jobq_slice queue, jobq_counts *counts_out);
int jobq__store_queues(jobq__store *store, jobq_batch *out);
int jobq__store_all_queues(jobq__store *store, jobq_batch *out); /* including internal queues */
/* Requires a driver that has this operation. */
int jobq__store_count_backlog(jobq__store *store, jobq_backlog_page *page);
int jobq__store_diagnose(jobq__store *store, jobq_diagnose_params *params);

/* ---- administration -------------------------------------------------------------------------- */

/* Accepts any number of jobs. */
int jobq__store_update_jobs(jobq__store *store, jobq_update_params *params);
int jobq__store_change_queue(jobq__store *store, jobq_queue_change *params);
/* Accepts any number of jobs. */
int jobq__store_reschedule(jobq__store *store, jobq_reschedule_params *params);
int jobq__store_control(jobq__store *store, jobq_control *params);
int jobq__store_cancel(jobq__store *store, jobq_cancel_params *params);
/* Cancels the jobs in chunks of the driver's max_batch (see jobq_driver.cancel). */
int jobq__store_cancel_many(jobq__store *store, jobq_cancel_params *jobs, size_t n);
int jobq__store_clear(jobq__store *store, jobq_clear_params *params);
int jobq__store_capacity(jobq__store *store, jobq_capacity_params *params);
int jobq__store_restore(jobq__store *store, const jobq_restore *params);

/* ---- the activity log: time series for monitoring -------------------------------------------- */

int jobq__store_add_activity(jobq__store *store, const jobq_activity *entries, size_t n);
int jobq__store_read_activity(jobq__store *store, jobq_activity_range *range);
int jobq__store_pop_activity(jobq__store *store, jobq_activity_range *range);
int jobq__store_trim_activity(jobq__store *store, const jobq_activity_range *range);
/* Whether the latest jobq__store_add_activity found the server out of memory. */
bool jobq__store_was_full(const jobq__store *store);
/* Reads the server's memory limit, which is 0 if there is none or it is unknown. */
int jobq__store_memory_limit(jobq__store *store, int64_t *bytes_out);

/* ---- the application's own statements and transactions --------------------------------------- */

int jobq__store_execute_fenced(jobq__store *store, jobq_fenced_params *params);
int jobq__store_tx_statement(jobq__store *store, jobq_tx_params *params);
/* Requires a driver whose tx_dialect has `identify`. */
int jobq__store_identify(jobq__store *store, jobq_database *database);
int jobq__store_deferred_queues(jobq__store *store, jobq_batch *out);
bool jobq__store_can_hold(const jobq__store *store);
int jobq__store_release_holds(jobq__store *store, jobq_slice queue, const jobq_hold *holds,
                              size_t n);

/* ---- the state of limits, schedules, flows and steps ----------------------------------------- */

int jobq__store_kv_read(jobq__store *store, jobq_kv_read *params);
/* The jobs' ids, names and lanes are never absent, and are NUL-terminated. */
int jobq__store_peek(jobq__store *store, jobq_peek *peek);
int jobq__store_kv_commit(jobq__store *store, jobq_kv_commit *commit);
int jobq__store_attachments(jobq__store *store, jobq_attachments *params);

/* ---- the store's clock, and support for applications' tests ---------------------------------- */

int jobq__store_now(jobq__store *store, int64_t *now_ms_out);
int jobq__store_advance_time(jobq__store *store, int64_t ms);
int jobq__store_label_writes(jobq__store *store, int64_t label);
int jobq__store_undo_writes(jobq__store *store, int64_t label);

/* ---- drivers and DSNs ------------------------------------------------------------------------ */

/* Returns NULL with the error set if the scheme is unknown. */
const jobq_driver *jobq__driver_find(const char *scheme, size_t n);
void jobq__driver_list(char *out, size_t size); /* the built-in drivers: "sqlite, memory" */

/* Parses a DSN into `config`, allocating in `arena`, and calls `option` with the name and decoded
 * value of each query parameter. */
int jobq__dsn_parse(const char *dsn, jobq__arena *arena, jobq_driver_config *config,
                    int (*option)(void *user_data, const char *name, const char *value, size_t n),
                    void *user_data);
/* The DSN with its password replaced by "***", NUL-terminated in the arena. */
const char *jobq__dsn_mask(const char *dsn, jobq__arena *arena);

/* Returns the value of an option in config->extra, or NULL. */
const char *jobq__dsn_option(const jobq_driver_config *config, const char *name);

/* ---- slices ---------------------------------------------------------------------------------- */

static inline jobq_slice jobq__slice(const void *p, size_t n)
{
    jobq_slice s = {p, n};
    return s;
}
jobq_slice jobq__slice_text(const char *s); /* NULL: absent */
bool jobq__slice_equal(jobq_slice a, jobq_slice b);
/* Searches a newline-separated list, such as a worker record's queues. */
bool jobq__lines_contain(jobq_slice lines, const char *line, size_t n);

/* Compares unsigned bytes, as the stores compare keys. Returns a value like that of memcmp. */
int jobq__slice_compare(jobq_slice a, jobq_slice b);

/* For qsort and bsearch on an array of jobq_slice. */
int jobq__compare_slices(const void *a, const void *b);

/* For qsort and bsearch on an array of jobq_kv. */
int jobq__compare_kv_keys(const void *a, const void *b);

/* ---- other helpers --------------------------------------------------------------------------- */

/* Failure-hook jobs go to an internal queue, whose name is this byte followed by the name of the
 * failed job's queue. Users cannot name or list internal queues. */
enum { JOBQ__INTERNAL_QUEUE_MARK = 1 };

static inline bool jobq__queue_is_internal(jobq_slice queue)
{
    return queue.n > 0 && *(const char *)queue.p == JOBQ__INTERNAL_QUEUE_MARK;
}

static inline bool jobq__token_equal(jobq_lease_token a, jobq_lease_token b)
{
    return a.word[0] == b.word[0] && a.word[1] == b.word[1] && a.word[2] == b.word[2];
}

/* Whether the exchange reports that maintenance is at least 100 ms late. Maintenance makes due jobs
 * ready, so the exchange may have missed a due job that should run before those it reserved. */
static inline bool jobq__exchange_is_overdue(const jobq_exchange *exchange)
{
    return exchange->next_due_ms > 0 && exchange->now_ms - exchange->next_due_ms >= 100;
}

static inline int64_t jobq__min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t jobq__max(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

#endif
