/* SPDX-License-Identifier: MIT */
#include "worker/master/shared_memory.h"

#include <string.h>
#include <sys/resource.h>

#include "worker/common/handlers.h"

enum { BODY_MAX = 64 << 20, RESULT_OVERHEAD = 8192 };

static uint32_t max_pool_size(const jobq_worker *worker)
{
    const jobq__settings *settings = &worker->run_conf->s;

    return (uint32_t)(settings->max_processes > 0 ? settings->max_processes : settings->processes);
}

/* The size of each slot's buffer for large bodies. Producers may use a higher max_payload than this
 * worker, so the buffer fits the store's largest body. An unused buffer occupies only address
 * space. If that is limited (ulimit -v), all buffers together get an eighth of the limit, but each
 * gets at least max_payload. */
static size_t max_body(const jobq_worker *worker)
{
    const size_t store_max = jobq__store_driver(worker->queue->store)->max_body;
    const size_t wanted = store_max && store_max < BODY_MAX ? store_max : BODY_MAX;
    const size_t minimum = (size_t)worker->queue->conf->s.max_payload;
    const size_t slots = 2 * (size_t)max_pool_size(worker); /* children and their replacements */
    struct rlimit limit;
    uint64_t share;

    if (getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
        return wanted;
    share = (uint64_t)limit.rlim_cur / 8 / slots;
    if (share < minimum)
        share = minimum;
    return share < wanted ? (size_t)share : wanted;
}

/* The largest result, plus its encoding overhead and progress fields. */
static size_t max_result(const jobq_worker *worker)
{
    return (size_t)worker->queue->conf->s.max_payload + RESULT_OVERHEAD;
}

int jobq__pool_memory_create(jobq_worker *worker)
{
    int rc = jobq__shared_new(&worker->shared, max_pool_size(worker),
                              jobq__worker_max_concurrency(worker), max_body(worker),
                              max_result(worker));

    if (rc < 0)
        return rc;
    memcpy(worker->shared.control_block->worker_id, worker->id, sizeof(worker->id));
    atomic_store(&worker->shared.control_block->pool_size, (uint32_t)worker->run_conf->s.processes);
    return 0;
}
