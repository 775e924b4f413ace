/* SPDX-License-Identifier: MIT
 *
 * See scripted.h.
 */
#include "harness/scripted.h"

#include <string.h>

#include "driver/store.h"
#include "harness/harness.h"
#include "util/error.h"

typedef struct {
    int left; /* calls until it happens, 0 = never */
    scripted_timing moment;
    int code;
} fault;

static const jobq_driver *real;
static jobq_driver scripted;
static fault faults[SCRIPTED_CALLS], following[SCRIPTED_CALLS];
static int counts[SCRIPTED_CALLS], outage_code;
static bool rescue_allowed;

static int inject_error(int code)
{
    return jobq__error_set_driver(code, JOBQ__RETRYABLE, "scripted", 0, "scripted: away (%d)",
                                  code);
}

/* Counts the call and returns the fault to inject, if any. */
static fault next_fault(scripted_call call)
{
    fault now = {0};
    fault *a = &faults[call];

    counts[call]++;
    if (outage_code)
        return (fault){1, SCRIPTED_BEFORE, outage_code};
    if (a->left > 0 && --a->left == 0) {
        now = *a;
        *a = following[call];
        following[call] = (fault){0};
    }
    return now;
}

static int finish_call(const fault *a, int rc)
{
    return a->moment == SCRIPTED_AFTER && rc == 0 ? inject_error(a->code) : rc;
}

static int push(void *store, jobq_push *items, size_t n)
{
    const fault a = next_fault(SCRIPTED_PUSH);

    return a.moment == SCRIPTED_BEFORE ? inject_error(a.code)
                                       : finish_call(&a, real->push(store, items, n));
}

static int settle_some(void *store, jobq_exchange *x, size_t n)
{
    jobq_exchange part = *x;

    part.settle_count = n;
    part.queue_count = 0;
    part.want = 0;
    return real->exchange(store, &part);
}

/* Performs the exchange but discards the reply, including the reserved jobs. */
static int exchange_with_lost_reply(void *store, jobq_exchange *x, int code)
{
    jobq_exchange done = *x;
    jobq_batch lost = {0};
    int rc;

    done.out = &lost;
    rc = real->exchange(store, &done);
    jobq__batch_free(&lost);
    return rc < 0 ? rc : inject_error(code);
}

static int exchange(void *store, jobq_exchange *x)
{
    const fault a = next_fault(SCRIPTED_EXCHANGE);

    switch (a.moment) {
    case SCRIPTED_BEFORE:
        return inject_error(a.code);
    case SCRIPTED_AFTER:
        return exchange_with_lost_reply(store, x, a.code);
    case SCRIPTED_HALFWAY:
        assert_true(settle_some(store, x, 1) == 0);
        return inject_error(a.code);
    case SCRIPTED_SETTLED:
        assert_true(settle_some(store, x, x->settle_count) == 0);
        x->settled = true;
        return inject_error(a.code);
    case SCRIPTED_REJECTED:
        return inject_error(JOBQ_EINVAL);
    default:
        return real->exchange(store, x);
    }
}

static int renew(void *store, jobq_renewal *r)
{
    const fault a = next_fault(SCRIPTED_RENEW);

    return a.moment == SCRIPTED_BEFORE ? inject_error(a.code)
                                       : finish_call(&a, real->renew(store, r));
}

static int held(void *store, jobq_slice worker, jobq_batch *out)
{
    const fault a = next_fault(SCRIPTED_LIST_RESERVED);

    return a.moment == SCRIPTED_BEFORE ? inject_error(a.code)
                                       : finish_call(&a, real->list_reserved(store, worker, out));
}

static int wait_for(void *store, const jobq_wait *w)
{
    const fault a = next_fault(SCRIPTED_WAIT);

    return a.moment == SCRIPTED_BEFORE ? inject_error(a.code)
                                       : finish_call(&a, real->wait(store, w));
}

static int maintain(void *store, jobq_maintenance *m)
{
    const fault a = next_fault(SCRIPTED_MAINTAIN);

    rescue_allowed = m->allow_rescue;
    return a.moment == SCRIPTED_BEFORE ? inject_error(a.code)
                                       : finish_call(&a, real->maintain(store, m));
}

static int record_metrics(void *store, const jobq_metrics_record *minutes, size_t n)
{
    const fault a = next_fault(SCRIPTED_ADD_METRICS);

    return a.moment == SCRIPTED_BEFORE ? inject_error(a.code)
                                       : finish_call(&a, real->add_metrics(store, minutes, n));
}

static int capacity(void *store, jobq_capacity_params *l)
{
    const fault a = next_fault(SCRIPTED_CAPACITY);

    return a.moment == SCRIPTED_BEFORE ? inject_error(a.code)
                                       : finish_call(&a, real->capacity(store, l));
}

void scripted_install(jobq_queue *queue)
{
    real = jobq__store_driver(queue->store);
    scripted = *real;
    scripted.push = push;
    scripted.exchange = exchange;
    scripted.renew = renew;
    scripted.list_reserved = held;
    scripted.wait = wait_for;
    scripted.maintain = maintain;
    scripted.add_metrics = record_metrics;
    scripted.capacity = capacity;
    memset(faults, 0, sizeof(faults));
    memset(following, 0, sizeof(following));
    memset(counts, 0, sizeof(counts));
    outage_code = 0;
    queue->store->driver = &scripted;
}

void scripted_fail(scripted_call call, int after, scripted_timing moment, int code)
{
    faults[call] = (fault){after, moment, code};
}

void scripted_fail_again(scripted_call call, int after, scripted_timing moment, int code)
{
    following[call] = (fault){after, moment, code};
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
