/* SPDX-License-Identifier: MIT
 *
 * Adds a description of a job to its stored result: its id, queue, name, tags, flow and arguments.
 *
 * A flow (a chain, batch or graph) keeps the results of its jobs after they are deleted. The
 * description lets a request such as "erase everything tagged user:42" still find those results. It
 * reuses the encoding of a push, with the arguments in place of the payload.
 */
#include "core/job/description.h"

#include "core/job/origin.h"
#include "driver/codec.h"
#include "payload/arguments.h"

enum { MAX_ARGUMENTS_BYTES = 2048 };

static void write_described_result(jobq__buf *out, jobq_push job, const jobq__header *header,
                                   jobq__stored_result result)
{
    jobq__pair context[JOBQ__KEPT_CONTEXT_MAX];
    const jobq__header kept = {.tags = header->tags,
                               .flow = header->flow,
                               .context = context,
                               .context_count = jobq__context_copy_kept(header, context)};
    jobq__buf encoded_header = {0}, arguments = {0}, description = {0};
    /* Keep all arguments or none. A partial copy could have a person's name, but not the id by
     * which a request to erase that person's data would find it. */
    const bool has_arguments =
        jobq__arguments_encode(header, job.body, &arguments) && arguments.n <= MAX_ARGUMENTS_BYTES;
    const int rc = jobq__header_write(&encoded_header, &kept);

    job.header = jobq__slice(encoded_header.p, encoded_header.n);
    job.body = has_arguments ? jobq__slice(arguments.p, arguments.n) : jobq__slice(NULL, 0);
    jobq__encode_push(&description, &job);
    result.name = job.name;
    /* If the description could not be built, the result is stored without it. */
    if (rc == 0 && !arguments.failed && !description.failed)
        result.description = jobq__slice(description.p, description.n);
    jobq__stored_result_write(out, &result);
    jobq__buf_free(&encoded_header);
    jobq__buf_free(&arguments);
    jobq__buf_free(&description);
}

void jobq__job_describe(jobq__buf *out, const jobq_job *job, jobq__stored_result result)
{
    const jobq_push push = {
        .id = jobq__slice_text(job->id), .queue = job->queue, .name = job->name, .body = job->body};

    write_described_result(out, push, &job->header, result);
}

void jobq__record_describe(jobq__buf *out, const jobq_record *job, jobq__stored_result result)
{
    jobq_push push = {.id = job->id, .queue = job->queue, .name = job->name};
    jobq__header header = {0};
    jobq__arena arena = {0};

    /* The header says which arguments are sensitive. If it is unreadable, none are kept. */
    if (jobq__header_read(job->header, &arena, &header) == 0)
        push.body = job->body;
    write_described_result(out, push, &header, result);
    jobq__arena_free(&arena);
}
