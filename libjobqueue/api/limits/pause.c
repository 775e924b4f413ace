/* SPDX-License-Identifier: MIT */
#include "api/limits/pause.h"

#include "api/limits/change.h"
#include "api/limits/subject.h"
#include "core/job/job.h"
#include "core/queue.h"
#include "driver/common/lane.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"
#include "util/str.h"

static int store_pause(jobq__store *store, jobq_slice queue, jobq_selector jobs,
                       jobq__rule_change change)
{
    int rc = jobq__subject_parse(queue.p, queue.n, jobs, &change);

    change.is_pause = true;
    change.item.rule.paused_until_ms = JOBQ__UNTIL_RESUMED; /* unless change.ttl_ms is set */
    rc = rc < 0 ? rc : jobq__index_add_queue(store, JOBQ__KEY_SHARED_RULES, queue);
    rc = rc < 0 ? rc : jobq__rule_change_apply(store, queue, &change);
    return rc < 0 ? rc : 0;
}

int jobq__pause_add(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                    int64_t ttl_ms, jobq_attribution attribution)
{
    const jobq__rule_change change = {.ttl_ms = ttl_ms, .attribution = attribution};

    return jobq__count_if_failed(queue,
                                 store_pause(queue->store, jobq__slice(name, n), jobs, change));
}

/* Returns JOBQ_EINCOMPLETE if a group or prefix that was just resumed is still covered by another
 * pause, as "tenant-7" is by "tenant-*". */
static int check_groups_resumed(jobq_queue *queue, jobq_slice queue_name, jobq_slice group)
{
    jobq__shared_rules rules;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, queue->store, queue_name);
    jobq__shared_rules_load(&txn, &rules);
    rc = jobq__count_if_failed(queue, txn.error);
    for (size_t i = 0; i < rules.count && rc == 0; i++) {
        const jobq__shared_rule *item = &rules.items[i];

        if (item->kind == JOBQ__BY_PREFIX && item->rule.paused_until_ms > txn.now_ms &&
            jobq__rule_covers_group(item, group))
            rc = jobq__error_set(JOBQ_EINCOMPLETE,
                                 "the pause has ended, but the groups \"%.*s*\" are still paused; "
                                 "resume them too",
                                 (int)item->subject.n, (const char *)item->subject.p);
    }
    jobq__txn_free(&txn);
    return rc;
}

int jobq__pause_remove(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs)
{
    jobq__rule_change change = {.is_pause = true}; /* its empty rule removes the stored one */
    const int rc = jobq__subject_parse(name, n, jobs, &change);
    int removed;

    if (rc < 0)
        return rc;
    removed = jobq__rule_change_apply_if_needed(queue->store, jobq__slice(name, n), &change);
    if (removed < 0)
        return jobq__count_if_failed(queue, removed);
    if (!removed)
        return jobq__error_set(JOBQ_ENOTFOUND,
                               "cannot resume \"%s\": queue \"%.*s\" has no such pause",
                               jobq__subject_text(jobs), (int)n, name);
    return jobs.group ? check_groups_resumed(queue, jobq__slice(name, n), change.item.subject) : 0;
}

/* Pauses the job's group, or all jobs of its name if the application gave it no group. */
static int pause_similar_jobs(jobq__store *store, jobq_job *job, int64_t delay_ms)
{
    const jobq__rule_change change = {
        .is_throttle = true, .ttl_ms = delay_ms, .attribution.set_by = "a job's throttle()"};
    jobq_selector jobs = {.name = job->name.p};
    char group[JOBQ_GROUP_MAX + 1];
    const int rc = jobq__store_find(store, job->queue, jobq__slice_text(job->id), &job->scratch);
    const jobq_record *stored = job->scratch.first;

    if (rc < 0)
        return rc;
    /* The stored group may be the default group, or have a lane's suffix. */
    if (rc == 0 && jobq__group_is_user_defined(stored->group)) {
        const jobq_slice given = jobq__lane_group(stored->group);

        jobq__format(group, sizeof(group), "%.*s", (int)given.n, (const char *)given.p);
        jobs = (jobq_selector){.group = group};
    }
    return store_pause(store, job->queue, jobs, change);
}

/* Store errors are ignored: the caller releases the job with the same delay, so at least that job
 * waits. */
int jobq_job_throttle(jobq_job *job, int64_t delay_ms)
{
    jobq__job_store_access access = {0};

    if (!job || delay_ms < 0 || delay_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("delay", "throttling needs a job and 0 to 315619200 seconds");
    job->is_throttled = true;
    if (delay_ms > 0 && jobq__job_acquire_store(job, &access) == 0) {
        const int rc = pause_similar_jobs(access.store, job, delay_ms);

        jobq__job_release_store(job, &access, /* for_done */ false, rc);
    }
    jobq__error_clear();
    return 0;
}
