/* SPDX-License-Identifier: MIT */
#include "core/metrics/backlog.h"

#include <string.h>

#include "core/metrics/activity_log.h"
#include "util/clock.h"
#include "util/error.h"

enum {
    MINUTE_MS = 60000,
    /* After a page, the worker does other work for this many times as long as the page took. */
    SAMPLE_PAUSE_FACTOR = 4,
    /* Counting a large backlog is slow, so samples are spaced to take at most 1/200 of the time. */
    SAMPLE_BUDGET_DIVISOR = 200
};

/* ---- counting -------------------------------------------------------------------------------- */

/* One count of a large SQL table would keep the worker from dispatching jobs, so each call counts
 * at most one full page. The position -1 with an empty `lane` selects the first page. */

/* Adds the next page to the total and saves the position after it. Returns 1 if the current part
 * may have more jobs, 0 if it is complete, or an error code. */
static int count_page(jobq__backlog_count *count, jobq__store *store, jobq_slice queue)
{
    jobq_batch batch = {0};
    jobq_backlog_page page = {.queue = queue,
                              .part = count->part,
                              .limit = JOBQ__BACKLOG_PAGE_JOBS,
                              .rank = count->has_position ? count->rank : -1,
                              .time = count->has_position ? count->time : -1,
                              .seq = count->has_position ? count->seq : -1,
                              .lane = {count->lane, count->has_position ? count->lane_size : 0},
                              .out = &batch};
    const int rc = jobq__store_count_backlog(store, &page);

    count->total += page.count;
    /* Only a full page has a successor. JOBQ_BACKLOG_OTHER is always a single page. */
    count->has_position = rc == 0 && page.part != JOBQ_BACKLOG_OTHER && page.count == page.limit &&
                          page.lane.n <= sizeof(count->lane);
    count->rank = page.rank;
    count->time = page.time;
    count->seq = page.seq;
    count->lane_size = page.lane.n;
    if (count->has_position && page.lane.n > 0)
        memcpy(count->lane, page.lane.p, page.lane.n);
    jobq__batch_free(&batch);
    return rc < 0 ? rc : count->has_position;
}

int jobq__backlog_count_step(jobq__backlog_count *count, jobq__store *store, jobq_slice queue)
{
    int rc = 0;

    if (!jobq__store_driver(store)->count_backlog) {
        jobq_counts counts = {0};

        rc = jobq__store_counts(store, queue, &counts);
        count->total = counts.ready + counts.delayed + counts.blocked + counts.reserved;
        return rc;
    }
    for (; count->part < JOBQ_BACKLOG_PARTS; count->part++) {
        rc = count_page(count, store, queue);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* ---- sampling -------------------------------------------------------------------------------- */

/* The monotonic clock schedules the steps. Entries use the store's clock, on which all workers
 * agree. */

/* If another worker has already stored this minute's backlog, its total is reused. Otherwise this
 * sets is_counting. After a store error, the sample is skipped. */
static void begin_sample(jobq__backlog_sample *sample, jobq__store *store, jobq_slice queue,
                         int64_t mono_ms)
{
    jobq_batch batch = {0};
    /* The weight limits the read to one entry, the newest. */
    jobq_activity_range range = {
        .kind = JOBQ__ACTIVITY_BACKLOG, .queue = queue, .weight = 1, .out = &batch};
    int64_t minute_ms;

    *sample = (jobq__backlog_sample){.started_ms = mono_ms};
    if (jobq__store_now(store, &sample->store_ms) < 0)
        return;
    minute_ms = sample->store_ms / MINUTE_MS * MINUTE_MS;
    range.from_ms = minute_ms - (int64_t)(JOBQ__BACKLOG_GAP_MINUTES - 1) * MINUTE_MS;
    if (jobq__store_read_activity(store, &range) == 0) {
        const jobq_activity *newest = range.entries;

        sample->was_empty = newest && newest->peak == 0;
        if (newest && newest->at_ms == minute_ms)
            sample->count.total = newest->peak;
        else
            sample->is_counting = true;
    }
    jobq__batch_free(&batch);
}

/* Stores a finished sample, and then deletes expired entries of all queues, including those without
 * a worker. Does nothing if both this sample and the stored one that begin_sample found are 0.
 * Readers repeat a value for JOBQ__BACKLOG_GAP_MINUTES, so an idle queue needs few writes. */
static void write_sample_and_expire(const jobq__backlog_sample *sample, jobq__store *store,
                                    jobq_slice queue, int64_t mono_ms)
{
    const int64_t store_ms = sample->store_ms + (mono_ms - sample->started_ms);
    const jobq_activity entry = {.kind = JOBQ__ACTIVITY_BACKLOG,
                                 .queue = queue,
                                 .label = {"", 0},
                                 .at_ms = store_ms / MINUTE_MS * MINUTE_MS,
                                 .weight = 1,
                                 .peak = sample->count.total,
                                 .data = {"", 0}};
    int rc;

    if (entry.peak == 0 && sample->was_empty)
        return;
    rc = jobq__store_add_activity(store, &entry, 1);
    for (int kind = 0; kind < JOBQ__ACTIVITY_KINDS && rc == 0; kind++)
        rc = jobq__activity_expire(store, (uint8_t)kind, entry.at_ms);
}

/* Counts the next page of jobs, and stores the sample after the last page. A worker with long jobs
 * gets here rarely, and would take too long to finish at one page per call. A late call therefore
 * counts for 1/200 of its delay: for example, for 300 ms after a job that took a minute. */
static void continue_sample(jobq__backlog_sampler *sampler, jobq__store *store, jobq_slice queue,
                            int64_t mono_ms)
{
    const bool began_in_earlier_call = mono_ms > sampler->sample.started_ms;
    const int64_t late_ms = began_in_earlier_call ? mono_ms - sampler->due_ms : 0;
    const int64_t end_ms = jobq__clock_mono_ms() + late_ms / SAMPLE_BUDGET_DIVISOR;
    int rc;

    do
        rc = jobq__backlog_count_step(&sampler->sample.count, store, queue);
    while (rc > 0 && jobq__clock_mono_ms() < end_ms);
    sampler->sample.is_counting = rc > 0;
    if (rc == 0)
        write_sample_and_expire(&sampler->sample, store, queue, mono_ms);
}

/* Returns when to count the next page, or when to begin the next sample if this one is finished.
 * The latest call began at `mono_ms` and took `step_us`. */
static int64_t next_step_ms(const jobq__backlog_sample *sample, int64_t mono_ms, int64_t step_us)
{
    const int64_t pause_us = SAMPLE_PAUSE_FACTOR * step_us;
    const int64_t interval_ms = sample->spent_us * SAMPLE_BUDGET_DIVISOR / 1000;

    if (sample->is_counting)
        return mono_ms + (step_us + pause_us) / 1000 + 1; /* rounded up */
    return sample->started_ms + (interval_ms > MINUTE_MS ? interval_ms : MINUTE_MS);
}

void jobq__backlog_sampler_step(jobq__backlog_sampler *sampler, jobq__store *store,
                                jobq_slice queue, int64_t mono_ms)
{
    const int64_t start_us = jobq__clock_mono_us();
    struct jobq_error saved;
    int64_t step_us;

    jobq__error_save(&saved);
    if (!sampler->sample.is_counting)
        begin_sample(&sampler->sample, store, queue, mono_ms);
    if (sampler->sample.is_counting)
        continue_sample(sampler, store, queue, mono_ms);
    jobq__error_restore(&saved);

    step_us = jobq__clock_mono_us() - start_us;
    sampler->sample.spent_us += step_us;
    sampler->due_ms = next_step_ms(&sampler->sample, mono_ms, step_us);
}
