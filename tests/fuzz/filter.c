/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the validation of a filter, and its comparison with a job whose stored fields are
 * arbitrary bytes. The input has one line for each string in read_filter and then in read_job.
 */
#include "api/inspect/filter.h"

#include <jobqueue/sys/array.h>

#include "core/record/info.h"
#include "fuzz.h"
#include "lines.h"

static jobq_filter read_filter(jobq_slice *input, jobq__arena *arena)
{
    jobq_filter filter = {.size = sizeof(filter)};
    const char **const strings[] = {&filter.search, &filter.arg,    &filter.tag,
                                    &filter.name,   &filter.group,  &filter.key,
                                    &filter.state,  &filter.reason, &filter.queue};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        *strings[i] = take_text(input, arena, NULL);
    return filter;
}

static jobq_info *read_job(jobq_slice *input, jobq__page *page)
{
    jobq_record *job = jobq_batch_add(&page->batch);
    jobq_slice *entry = jobq_batch_alloc(&page->batch, sizeof(*entry));
    jobq_slice *const strings[] = {&job->header,        &job->body,  &job->error, entry,
                                   &job->stored_result, &job->group, &job->unique};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        *strings[i] = take_line(input, &page->batch.arena);
    job->id = jobq__slice_text("id");
    job->queue = jobq__slice_text("q");
    job->name = jobq__slice_text("laravel:Mail");
    job->state = job->error.p ? JOBQ_DEAD : JOBQ_DONE;
    job->history = entry;
    job->history_count = entry->p != NULL;
    return jobq__info_new(page, job);
}

/* An invalid filter matches nothing. */
static bool matches(const jobq_filter *filter, const jobq_info *job)
{
    jobq__selection selection;
    int rc;

    if (jobq__selection_parse(filter, JOBQ__ONLY_DEAD, &selection) < 0)
        return false;
    rc = jobq__selection_matches(&selection, job, /* store */ NULL);
    require(rc >= 0);
    return rc == 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq__page *page = jobq__page_new();
    jobq_slice input = {data, size};
    jobq_filter filter = read_filter(&input, &page->batch.arena);
    jobq_info *job = read_job(&input, page);
    const bool is_match = matches(&filter, job);
    size_t n;
    const void *arguments = jobq_info_arguments(job, &n);

    require(jobq_payload_check(JOBQ_FORMAT_MSGPACK, arguments, n) == 0);
    filter.hide_payloads = true; /* this can only remove matches */
    require(!matches(&filter, job) || is_match);
    jobq_info_free(job);
    jobq__page_release(page);
    return 0;
}
