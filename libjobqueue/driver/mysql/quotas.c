/* SPDX-License-Identifier: MIT */
#include "driver/mysql/capacity.h"
#include "util/alloc.h"

static mysql_quota *find_quota(const mysql_quotas *quotas, jobq_slice queue)
{
    for (size_t i = 0; i < quotas->count; i++)
        if (jobq__slice_equal(quotas->list[i].queue, queue))
            return &quotas->list[i];
    return NULL;
}

int jobq__mysql_quotas_read(mysql_store *store, mysql_quotas *quotas, jobq_slice queue,
                            size_t job_count)
{
    if (find_quota(quotas, queue))
        return 0;
    if (!quotas->list)
        quotas->list = jobq__alloc(job_count * sizeof(*quotas->list));
    if (!quotas->list)
        return jobq__error_nomem();
    quotas->list[quotas->count] = (mysql_quota){.queue = queue};
    return jobq__mysql_read_quota(store, (int64_t)job_count, &quotas->list[quotas->count++]);
}

bool jobq__mysql_quotas_allow(const mysql_quotas *quotas, jobq_slice queue, size_t job_count)
{
    const mysql_quota *quota = find_quota(quotas, queue);

    return !quota || quota->remaining >= (int64_t)job_count;
}

/* A replacing push adds a job only if it becomes a successor. key_owner is then its own id. */
static bool has_added_job(const jobq_push *item)
{
    if (item->result == JOBQ_PUSH_REPLACED)
        return jobq__slice_equal(item->id, jobq__slice_text(item->key_owner));
    return item->result == JOBQ_PUSH_STORED;
}

void jobq__mysql_quotas_charge(mysql_quotas *quotas, const jobq_push *item)
{
    mysql_quota *quota = find_quota(quotas, item->queue);

    if (quota && has_added_job(item)) {
        if (quota->remaining < INT64_MAX) /* INT64_MAX means unlimited */
            quota->remaining--;
        quota->added++;
    }
}

int jobq__mysql_quotas_save(mysql_store *store, const mysql_quotas *quotas)
{
    int rc = 0;

    for (size_t i = 0; i < quotas->count && rc >= 0; i++)
        rc = jobq__mysql_add_size_delta(store, &quotas->list[i]);
    return rc < 0 ? rc : 0;
}

void jobq__mysql_quotas_finish(mysql_store *store, mysql_quotas *quotas, bool push_succeeded)
{
    for (size_t i = 0; i < quotas->count && push_succeeded; i++)
        if (quotas->list[i].needs_compaction)
            jobq__mysql_compact_deltas(store, quotas->list[i].queue);
    jobq__free(quotas->list);
}
