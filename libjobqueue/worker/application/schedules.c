/* SPDX-License-Identifier: MIT */
#include "worker/application/schedules.h"

#include "api/schedules/manage.h"
#include "config/settings.h"
#include "core/push/message.h"
#include "orchestration/schedules/change.h"

static const jobq__schedule *schedule_at(const jobq_worker *worker, size_t i)
{
    return (const jobq__schedule *)(const void *)worker->schedules.p + i;
}

size_t jobq__worker_schedule_count(const jobq_worker *worker)
{
    return worker->schedules.n / sizeof(jobq__schedule);
}

/* Appends a deep copy of the schedule. Encoding it into the worker's arena and decoding it from
 * there makes all of its strings point into that arena. */
static int add_copy(jobq_worker *worker, jobq__schedule schedule)
{
    jobq__buf encoded = {0};
    jobq_slice copy = {0};

    jobq__schedule_encode(&encoded, &schedule);
    if (!encoded.failed)
        copy = jobq__arena_slice(&worker->schedule_strings, encoded.p, encoded.n);
    jobq__buf_free(&encoded);
    if (!jobq__schedule_decode(copy, &schedule)) /* `copy` is empty if an allocation failed */
        return jobq__error_nomem();
    jobq__buf_add(&worker->schedules, &schedule, sizeof(schedule));
    return worker->schedules.failed ? jobq__error_nomem() : 0;
}

int jobq_worker_schedule(jobq_worker *worker, jobq_message *message, const jobq_conf *conf)
{
    jobq__schedule schedule;
    jobq_slice name;
    int rc;

    jobq__error_clear();
    if (!worker || !message || message->name.n == 0)
        return jobq__error_set(JOBQ_EINVAL, "expected a worker and a message that has a name");
    if (jobq__worker_is_running(worker))
        return jobq__error_set(JOBQ_EINVAL, "schedules must be set before the worker starts");
    name = jobq__slice(message->name.p, message->name.n);
    rc = jobq__schedule_prepare(worker->queue, name, message, conf, &schedule);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < jobq__worker_schedule_count(worker); i++)
        if (jobq__slice_equal(schedule_at(worker, i)->name, name))
            return jobq__error_set(JOBQ_EINVAL, "a schedule for \"%.*s\" is already declared",
                                   (int)name.n, (const char *)name.p);
    schedule.is_declared = true;
    /* Without an explicit queue, leave it unset for resolve_schedule. The command line may yet
     * select another connection, which has another default queue. */
    if (!message->options->s.queue)
        schedule.job.queue = jobq__slice(NULL, 0);
    return add_copy(worker, schedule);
}

static jobq__schedule resolve_schedule(const jobq_worker *worker, size_t i)
{
    jobq__schedule schedule = *schedule_at(worker, i);

    if (!schedule.job.queue.p)
        schedule.job.queue = jobq__slice_text(jobq_queue_default(worker->queue));
    return schedule;
}

jobq_slice jobq__worker_schedule_name(const jobq_worker *worker, size_t i)
{
    return schedule_at(worker, i)->name;
}

int jobq__worker_store_schedule(const jobq_worker *worker, size_t i)
{
    const jobq__schedule schedule = resolve_schedule(worker, i);

    return jobq__schedule_store(worker->queue->store, &schedule);
}

int jobq__worker_restore_schedule(const jobq_worker *worker, size_t i)
{
    const jobq__schedule schedule = resolve_schedule(worker, i);

    return jobq__schedule_restore(worker->queue->store, &schedule);
}

int jobq_worker_store_schedules(jobq_worker *worker)
{
    int rc = 0;

    jobq__error_clear();
    for (size_t i = 0; i < jobq__worker_schedule_count(worker) && rc >= 0; i++)
        rc = jobq__count_if_failed(worker->queue, jobq__worker_store_schedule(worker, i));
    return rc < 0 ? rc : 0;
}

void jobq__worker_list_schedules(const jobq_worker *worker, jobq__buf *out)
{
    for (size_t i = 0; i < jobq__worker_schedule_count(worker); i++) {
        const jobq__schedule schedule = resolve_schedule(worker, i);

        jobq__schedule_add_declaration(out, &schedule);
        jobq__buf_addc(out, '\n');
    }
}
