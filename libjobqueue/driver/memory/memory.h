/* SPDX-License-Identifier: MIT
 *
 * The memory driver. Tests use it as the reference for the other drivers, so it favors simple lists
 * and scans over speed. Each handle is a separate store for one thread of one process.
 *
 * Terms used below: an exchange is one call that acknowledges a worker's finished jobs and reserves
 * new ones. To rescue a job is to make it ready again after its worker's lease has expired. A
 * successor is a job that waits for a reserved job to release its unique key. A slice is absent if
 * its pointer is NULL. doc/internals/coordination.md explains groups, admissions and the journal.
 */
#ifndef JOBQ_DRIVER_MEMORY_H
#define JOBQ_DRIVER_MEMORY_H

#include "driver/common.h"

enum { MEM_BUCKET_COUNT = 4096 };

typedef struct mem_worker {
    struct mem_worker *next;
    jobq_slice id, host, queues, handlers;
    int64_t pid, processes, started_at_ms, lease_ms;
    int64_t lease_expires_at_boot_ms; /* on the boot clock, so wall-clock jumps do not affect it */
    bool lost_jobs;                   /* the lease expired and jobs were rescued */
    jobq_lease_token *running;        /* the jobs that the worker has started */
    size_t running_count;
} mem_worker;

/* A journal entry, which owns its slices. */
typedef struct mem_entry {
    struct mem_entry *next;
    jobq_journal_entry value;
    bool was_read;
} mem_entry;

typedef struct mem_attachment {
    struct mem_attachment *next;
    jobq_kv kv;
} mem_attachment;

typedef struct mem_job {
    struct mem_job *next, *prev; /* in push order */
    struct mem_job *next_in_bucket;
    int64_t seq;
    jobq_slice id, queue, name, header, body, unique, error, stored_result;
    jobq_slice history[JOBQ__HISTORY_MAX];
    size_t history_count;
    jobq_counters counters;
    int64_t fence; /* counts deliveries and is never reset */
    /* Relative deadlines count from deadline_base_ms: the push, manual retry or replacement. */
    int64_t enqueued_at_ms, deadline_base_ms, available_at_ms, died_at_ms, keep_until_ms;
    int32_t version;
    uint8_t priority, state, reason;
    uint8_t cancel; /* pending JOBQ_CANCEL_* request */
    bool was_rescued;
    bool key_released;      /* the job no longer owns its unique key */
    bool is_successor;      /* delayed until the key's owner releases it */
    mem_worker *worker;     /* set while reserved */
    uint64_t nonce;         /* identifies the delivery */
    struct mem_queue *home; /* the queue that `queue` names */
    jobq_slice group;
    uint8_t admission; /* JOBQ_ADMISSION_* */
    bool journaled;
    bool goes_first; /* while blocked: the job is ahead of the others in its group */
    mem_entry *spare_change, *spare_arrival; /* see jobq__memory_prepare */
    mem_attachment *attachments;             /* sorted by key */
    jobq_slice awaited;                      /* the key whose write ends the job's delay */
} mem_job;

typedef struct mem_queue {
    struct mem_queue *next;
    jobq_slice name;
    int64_t capacity;  /* 0 = no limit */
    bool capacity_set; /* even if it was set to 0 */
    bool is_listed;    /* the queue has had jobs or a capacity */
    jobq_kv *keys;     /* sorted */
    size_t key_count;
    mem_entry *entries, *last_entry; /* the journal without its arrivals, oldest first */
    mem_entry *arrivals;             /* sorted by group */
    int64_t last_position;
    int64_t claim, claimed_until_ms, wake_at_ms;
    uint8_t flags; /* JOBQ_QUEUE_* */
} mem_queue;

typedef struct mem_pause {
    struct mem_pause *next;
    jobq_slice queue; /* absent = all */
    int64_t until_ms; /* 0 = until resumed */
} mem_pause;

typedef struct mem_minute {
    struct mem_minute *next;
    jobq_slice queue;
    jobq_metrics_record sums; /* sums.queue and sums.next are not used */
} mem_minute;

typedef struct {
    mem_job *first, *last;
    mem_job *buckets[MEM_BUCKET_COUNT];
    mem_worker *workers;
    mem_queue *queues;
    mem_pause *pauses;
    mem_minute *minutes;
    jobq_activity *activity; /* newest first; each entry is one allocation with its strings */
    int64_t last_seq;
    uint64_t last_nonce;
    int64_t control_version; /* counts pauses, restarts and cancel requests */
    int64_t generation;      /* the control version of the last restart */
    int64_t clock_offset_ms; /* the sum of all advance_time calls */
} mem_store;

extern const jobq_driver jobq__memory_driver;

/* driver.c. Returns the store's Unix time. */
int64_t jobq__memory_now_ms(const mem_store *store);
/* copy.c. These functions return false or NULL if out of memory. An absent slice stays absent. */
bool jobq__memory_copy(jobq_slice *to, jobq_slice from);
bool jobq__memory_assign(jobq_slice *to, jobq_slice from); /* also frees the old value */
void jobq__memory_drop(jobq_slice *s);
int jobq__memory_compare(jobq_slice a, jobq_slice b); /* as unsigned bytes, like memcmp */
bool jobq__memory_add_history(mem_job *job, jobq_slice entry);
/* These append a job to the batch. The second also sets the lease token, which identifies the
 * reservation. */
jobq_record *jobq__memory_add_record(const mem_job *job, jobq_batch *out, bool keys_only);
bool jobq__memory_add_delivery(const mem_job *job, jobq_batch *out, bool keys_only);
/* push.c */
int jobq__memory_push(void *handle, jobq_push *items, size_t n);
/* With `must_fit`, returns JOBQ_EFULL and stores nothing if a job exceeds its queue's capacity. */
int jobq__memory_push_all(mem_store *store, jobq_push *items, size_t n, bool must_fit);
mem_job *jobq__memory_by_id(const mem_store *store, jobq_slice id);
mem_job *jobq__memory_key_owner(const mem_store *store, jobq_slice queue, jobq_slice unique);
void jobq__memory_remove(mem_store *store, mem_job *job);
/* Deletes a done or dead job. Returns false if out of memory. */
bool jobq__memory_purge(mem_store *store, mem_job *job);
mem_queue *jobq__memory_find_queue(const mem_store *store, jobq_slice name);
/* These find or create a queue, and return NULL if out of memory. The first also makes the queue
 * appear in the list of queues. */
mem_queue *jobq__memory_queue(mem_store *store, jobq_slice name);
mem_queue *jobq__memory_unlisted_queue(mem_store *store, jobq_slice name);
/* Releases the job's unique key and passes it to the successor, if any. */
void jobq__memory_release_key(mem_store *store, mem_job *job);
/* exchange.c */
int jobq__memory_exchange(void *handle, jobq_exchange *x);
bool jobq__memory_add_failure_hook(mem_store *store, const jobq_push *hook); /* false: no memory */
/* Orders by priority, then due time, then push order. */
bool jobq__memory_runs_before(const mem_job *a, const mem_job *b);
/* journal.c */
/* Returns NULL if out of memory. */
mem_entry *jobq__memory_new_entry(jobq_journal_kind kind, jobq_slice group, jobq_slice data);
void jobq__memory_free_entries(mem_entry *entry); /* frees the entry and all that follow it */
void jobq__memory_append_entry(mem_queue *queue, mem_entry *entry);
void jobq__memory_delete_entries(mem_queue *queue, const jobq_kv_commit *c);
int jobq__memory_read_journal(const mem_queue *queue, jobq_kv_read *r);
/* Allocates the entries for one change of a job, so that the functions below cannot fail.
 * `result` is the data of a DONE event. Returns false if out of memory. */
bool jobq__memory_prepare(mem_job *job, jobq_slice result);
/* The same, after giving `group` to a job that has none. After a failure it still has none. */
bool jobq__memory_prepare_group(mem_job *job, jobq_slice group);
/* Sets the admission flags. Writes an entry if they change, or if a journaled job has an event. */
void jobq__memory_record_change(mem_job *job, uint8_t admission, jobq_job_event event);
/* Makes the job ready, or blocks it if it has a group and `admission` lacks the flag ADMITTED. */
void jobq__memory_make_available(const mem_store *store, mem_job *job, uint8_t admission);
void jobq__memory_block(const mem_store *store, mem_job *job, bool goes_first);
void jobq__memory_free_spares(mem_job *job);
/* Returns the number of jobs that became ready. */
int64_t jobq__memory_admit(mem_store *store, const mem_queue *queue,
                           const jobq_admission *admission, int64_t now_ms);
bool jobq__memory_has_blocked(const mem_store *store, const mem_queue *queue, jobq_slice group);
/* kv.c */
int jobq__memory_kv_read(void *handle, jobq_kv_read *r);
int jobq__memory_kv_commit(void *handle, jobq_kv_commit *c);
jobq_queue_status jobq__memory_status(const mem_queue *queue, int64_t now_ms); /* accepts NULL */
void jobq__memory_free_queue(mem_queue *queue);
/* attachments.c */
int jobq__memory_attachments(void *handle, jobq_attachments *a);
void jobq__memory_drop_attachments(mem_job *job); /* also the awaited key */
/* lease.c */
int jobq__memory_renew(void *handle, jobq_renewal *r);
int jobq__memory_deregister(void *handle, jobq_slice worker);
int jobq__memory_list_reserved(void *handle, jobq_slice worker, jobq_batch *out);
int jobq__memory_workers(void *handle, jobq_batch *out);
int jobq__memory_maintain(void *handle, jobq_maintenance *m);
/* Returns when maintenance has work next, or 0 for never: the earliest time at which a delayed job
 * is due or a retention ends. With `with_workers`, the lease expiries of all workers but `except`
 * count too. */
int64_t jobq__memory_next_due(const mem_store *store, bool with_workers, const mem_worker *except);
bool jobq__memory_lease_expired(const mem_worker *worker);
mem_worker *jobq__memory_worker(const mem_store *store, jobq_slice id);
/* Creates the worker's record, or renews it if it has expired. Returns NULL if out of memory. */
mem_worker *jobq__memory_ensure_worker(mem_store *store, jobq_slice id, int64_t lease_ms);
/* Replaces the list of jobs that the worker has started. Returns false if out of memory. */
bool jobq__memory_set_running(mem_worker *worker, const jobq_lease_token *running, size_t count);
/* admin.c */
int jobq__memory_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out);
int jobq__memory_list(void *handle, jobq_list_params *l);
int jobq__memory_counts(void *handle, jobq_slice queue, jobq_counts *counts_out);
int jobq__memory_queues(void *handle, jobq_batch *out);
int jobq__memory_update_dead(void *handle, jobq_update_dead_params *m);
/* control.c */
int jobq__memory_control(void *handle, jobq_control *c);
int jobq__memory_cancel(void *handle, jobq_cancel_params *c);
int jobq__memory_clear(void *handle, jobq_clear_params *c);
void jobq__memory_drop_pauses(mem_store *store);
/* metrics.c, activity.c */
int jobq__memory_capacity(void *handle, jobq_capacity_params *l);
int jobq__memory_add_metrics(void *handle, const jobq_metrics_record *records, size_t n);
int jobq__memory_read_metrics(void *handle, jobq_read_metrics_params *m);
int jobq__memory_add_activity(void *handle, const jobq_activity *entries, size_t count);
int jobq__memory_read_activity(void *handle, jobq_activity_range *range);
int jobq__memory_trim_activity(void *handle, const jobq_activity_range *range);
void jobq__memory_free_activity(mem_store *store);
void jobq__memory_purge_metrics(mem_store *store, int64_t before_minute);
/* diagnose.c */
int jobq__memory_audit(void *handle, jobq_audit *a);
int jobq__memory_diagnose(void *handle, jobq_diagnose_params *e);
/* wait.c */
int jobq__memory_wait(void *handle, const jobq_wait *w);

static inline bool jobq__memory_has_ended(const mem_job *job)
{
    return job->state == JOBQ_DONE || job->state == JOBQ_DEAD;
}

static inline jobq_lease_token jobq__memory_token(const mem_job *job)
{
    jobq_lease_token token = {{(uint64_t)job->seq, (uint64_t)job->fence, job->nonce}};

    return token;
}

#endif
