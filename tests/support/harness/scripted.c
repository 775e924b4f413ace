/* SPDX-License-Identifier: MIT
 *
 * Wraps the operations of a memory store so that they fail on request (see scripted.h).
 */
#include "harness/scripted.h"

#include <string.h>

#include "driver/store/store.h"
#include "harness/harness.h"
#include "util/error.h"

typedef struct {
    int calls_left; /* calls until the fault is injected, or 0 if none is scheduled */
    scripted_timing timing;
    int code;
} fault;

static const jobq_driver *real_driver;
static jobq_driver scripted;
static fault faults[SCRIPTED_CALLS], second_faults[SCRIPTED_CALLS];
static int counts[SCRIPTED_CALLS], outage_code;
static bool rescue_allowed;

static int inject_error(int code)
{
    return jobq__error_set_driver(code, JOBQ__RETRYABLE, "scripted", 0,
                                  "scripted: injected error %d", code);
}

/* Counts the call and returns the fault to inject, if any. */
static fault next_fault(scripted_call call)
{
    fault due = {0};
    fault *injected = &faults[call];

    counts[call]++;
    if (outage_code)
        return (fault){.calls_left = 1, .timing = SCRIPTED_BEFORE, .code = outage_code};
    if (injected->calls_left > 0 && --injected->calls_left == 0) {
        due = *injected;
        *injected = second_faults[call];
        second_faults[call] = (fault){0};
    }
    return due;
}

/* Returns the real call's result, or replaces a success with an error to simulate a lost reply. */
static int finish_call(const fault *injected, int rc)
{
    return injected->timing == SCRIPTED_AFTER && rc == 0 ? inject_error(injected->code) : rc;
}

static int push(void *store, jobq_push *items, size_t n)
{
    const fault injected = next_fault(SCRIPTED_PUSH);

    return injected.timing == SCRIPTED_BEFORE
               ? inject_error(injected.code)
               : finish_call(&injected, real_driver->push(store, items, n));
}

/* Records only the first n outcomes of the exchange, and reserves nothing. */
static int settle_some(void *store, jobq_exchange *x, size_t n)
{
    jobq_exchange part = *x;

    part.settle_count = n;
    part.queue_count = 0;
    part.want = 0;
    return real_driver->exchange(store, &part);
}

/* Performs the exchange but discards the reply, including the reserved jobs. */
static int exchange_with_lost_reply(void *store, jobq_exchange *x, int code)
{
    jobq_exchange copy = *x;
    jobq_batch lost = {0};
    int rc;

    copy.out = &lost;
    rc = real_driver->exchange(store, &copy);
    jobq__batch_free(&lost);
    return rc < 0 ? rc : inject_error(code);
}

static int exchange(void *store, jobq_exchange *x)
{
    const fault injected = next_fault(SCRIPTED_EXCHANGE);

    switch (injected.timing) {
    case SCRIPTED_BEFORE:
        return inject_error(injected.code);
    case SCRIPTED_AFTER:
        return exchange_with_lost_reply(store, x, injected.code);
    case SCRIPTED_HALFWAY:
        assert_true(settle_some(store, x, 1) == 0);
        return inject_error(injected.code);
    case SCRIPTED_SETTLED:
        assert_true(settle_some(store, x, x->settle_count) == 0);
        x->settled = true;
        return inject_error(injected.code);
    case SCRIPTED_REJECTED:
        return inject_error(JOBQ_EINVAL);
    default:
        return real_driver->exchange(store, x);
    }
}

static int renew(void *store, jobq_renewal *r)
{
    const fault injected = next_fault(SCRIPTED_RENEW);

    return injected.timing == SCRIPTED_BEFORE
               ? inject_error(injected.code)
               : finish_call(&injected, real_driver->renew(store, r));
}

static int list_reserved(void *store, jobq_slice worker, jobq_batch *out)
{
    const fault injected = next_fault(SCRIPTED_LIST_RESERVED);

    return injected.timing == SCRIPTED_BEFORE
               ? inject_error(injected.code)
               : finish_call(&injected, real_driver->list_reserved(store, worker, out));
}

static int wait_for_jobs(void *store, const jobq_wait *w)
{
    const fault injected = next_fault(SCRIPTED_WAIT);

    return injected.timing == SCRIPTED_BEFORE ? inject_error(injected.code)
                                              : finish_call(&injected, real_driver->wait(store, w));
}

static int maintain(void *store, jobq_maintenance *m)
{
    const fault injected = next_fault(SCRIPTED_MAINTAIN);

    rescue_allowed = m->allow_rescue;
    return injected.timing == SCRIPTED_BEFORE
               ? inject_error(injected.code)
               : finish_call(&injected, real_driver->maintain(store, m));
}

static int add_activity(void *store, const jobq_activity *entries, size_t n)
{
    const fault injected = next_fault(SCRIPTED_ADD_ACTIVITY);

    return injected.timing == SCRIPTED_BEFORE
               ? inject_error(injected.code)
               : finish_call(&injected, real_driver->add_activity(store, entries, n));
}

static int attachments(void *store, jobq_attachments *a)
{
    const fault injected = next_fault(SCRIPTED_ATTACHMENTS);

    return injected.timing == SCRIPTED_BEFORE
               ? inject_error(injected.code)
               : finish_call(&injected, real_driver->attachments(store, a));
}

void scripted_install(jobq_queue *queue)
{
    real_driver = jobq__store_driver(queue->store);
    scripted = *real_driver;
    scripted.push = push;
    scripted.exchange = exchange;
    scripted.renew = renew;
    scripted.list_reserved = list_reserved;
    scripted.wait = wait_for_jobs;
    scripted.maintain = maintain;
    scripted.add_activity = add_activity;
    scripted.attachments = attachments;
    memset(faults, 0, sizeof(faults));
    memset(second_faults, 0, sizeof(second_faults));
    memset(counts, 0, sizeof(counts));
    outage_code = 0;
    queue->store->driver = &scripted;
}

void scripted_fail(scripted_call call, int after, scripted_timing timing, int code)
{
    faults[call] = (fault){after, timing, code};
}

void scripted_fail_again(scripted_call call, int after, scripted_timing timing, int code)
{
    second_faults[call] = (fault){after, timing, code};
}

void scripted_outage(int code)
{
    outage_code = code;
}

int scripted_count(scripted_call call)
{
    return counts[call];
}

bool scripted_rescue_allowed(void)
{
    return rescue_allowed;
}
