/* SPDX-License-Identifier: MIT
 *
 * A job's policy: its effective options, such as tries, backoff and timeout. Push options override
 * handler options, which override worker options.
 */
#ifndef JOBQ_CORE_RETRY_POLICY_H
#define JOBQ_CORE_RETRY_POLICY_H

#include "config/validate.h"
#include "config/values.h"
#include "driver/interface.h"
#include "payload/header.h"

enum { JOBQ__TRACKED_MIN_MS = 3600000 }; /* how long the option `track` keeps a result, at least */

/* The struct is kept in shared memory, so it must not contain pointers. */
typedef struct {
    /* Limits on running the job. */
    int64_t tries;            /* 0 = unlimited */
    int64_t timeout_ms;       /* 0 = none */
    int64_t timeout_grace_ms; /* from the timeout's exception until the process is killed */
    int64_t max_crashes, max_releases;  /* 0 = unlimited */
    int64_t unknown_handler_timeout_ms; /* how long the job waits for a worker with its handler */
    /* From this run on (1 is the first), each start is stored before the handler is called, so that
     * it uses a try even if the whole worker dies. With 0, normally only the last try is. */
    int64_t record_starts_from;

    /* How long the finished job is kept. */
    int64_t keep_done_ms; /* at least an hour if tracked */
    int64_t keep_dead_ms; /* 0 = forever */
    int64_t dedup_ms;     /* how long a repeated push of its id is detected; 0 = none */

    /* Deadlines on the store's clock; 0 = none. */
    int64_t retry_until_at_ms; /* for retries */
    int64_t expires_at_ms;     /* for the first start */

    uint8_t fail_on_crash; /* read it with jobq__policy_fail_on_crash */
    bool fail_on_timeout;  /* a job that times out is not retried */
    bool threaded;         /* only a hard stop interrupts the job */
    bool drop_expired;     /* an expired job is discarded instead of becoming dead */
    bool tries_given;      /* `tries` was set explicitly */
    bool has_extra_tries;  /* a framework has retried the job without using one of its tries */
    bool tracked;          /* the producer wants to read the result (the option track) */
    bool until_started;    /* the job holds its unique key only until it first starts */
    bool in_flow;          /* a flow needs the job's result */
    bool keeps_by_default; /* keep_done_ms is a framework's default */
    bool error_class_only; /* store only the class of an exception */
    bool keeps_log;        /* store the lines that the job logs */
    bool has_attachments;  /* the store may have steps or signals for the job */
    /* The handler's options are still missing, because the resolver has not yet been asked for
     * it. */
    bool unresolved;
    bool debugged; /* no timeout applies, because the job may stop at a breakpoint */

    /* The delay before a retry. */
    jobq__backoff backoff;
    double jitter; /* the largest random fraction that is added to it */
} jobq__policy;

/* Computes a job's policy. `worker`, `handler` and `header` may be NULL. Relative deadlines count
 * from deadline_base_ms, the time of the push or of the latest manual retry or replacement. If
 * retry_until is set and tries is not set explicitly, the number of tries is unlimited. */
void jobq__policy_init(jobq__policy *policy, const jobq_conf *worker, const jobq_conf *handler,
                       const jobq__header *header, int64_t deadline_base_ms);
/* Adds the options of the push to a policy that was made without them, such as a copy of a
 * handler's cached policy. `header` may be NULL. */
void jobq__policy_apply_header(jobq__policy *policy, const jobq__header *header,
                               int64_t deadline_base_ms);
/* Applies the options of a step, which may be NULL, to a copy of its job's policy. */
void jobq__policy_apply_step(jobq__policy *policy, const jobq_conf *options);
/* Copies `tracked`, `dedup_ms` and `has_attachments` from the stored job, because they are not in
 * its header. Extends keep_done_ms if the job is tracked. */
void jobq__policy_apply_retention(jobq__policy *policy, const jobq_record *record);

/* Returns JOBQ__FAIL_ON_CRASH_NEVER, _CHILD or _ANY. A job with steps is written to be
 * continued. */
static inline int jobq__policy_fail_on_crash(const jobq__policy *policy)
{
    if (policy->has_attachments)
        return JOBQ__FAIL_ON_CRASH_NEVER;
    if (policy->fail_on_crash == JOBQ__FAIL_ON_CRASH_ONE_TRY)
        return policy->tries == 1 ? JOBQ__FAIL_ON_CRASH_ANY : JOBQ__FAIL_ON_CRASH_NEVER;
    return policy->fail_on_crash;
}

/* Whether a limit such as `tries` is reached. A limit of 0 means unlimited. */
static inline bool jobq__policy_reached(int64_t limit, int64_t count)
{
    return limit > 0 && count >= limit;
}

/* Whether a deadline has passed. A time of 0 means never. */
static inline bool jobq__policy_is_past(int64_t at_ms, int64_t now_ms)
{
    return at_ms != 0 && now_ms >= at_ms;
}

#endif
