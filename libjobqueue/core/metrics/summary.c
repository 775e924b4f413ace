/* SPDX-License-Identifier: MIT
 *
 * Encodes a summary as a fixed list of numbers, followed by a fixed list of strings.
 */
#include "core/metrics/summary.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "core/metrics/summary_arguments.h"
#include "core/record/info.h"
#include "driver/common/codec.h"

/* A summary omits a header above this size. */
enum { HEADER_MAX_BYTES = 8192 };

enum { RERUN_ENTRIES = 2 };

/* Returns the number of copied context entries. */
static size_t copy_rerun_entries(const jobq__header *header, jobq__pair out[RERUN_ENTRIES])
{
    size_t count = 0;

    for (size_t i = 0; i < header->context_count && count < RERUN_ENTRIES; i++) {
        const jobq_slice key = header->context[i].key;

        if (jobq__slice_equal(key, jobq__slice_text(JOBQ__CONTEXT_NO_RERUN)) ||
            jobq__slice_equal(key, jobq__slice_text(JOBQ__CONTEXT_RERUN_OF)))
            out[count++] = header->context[i];
    }
    return count;
}

/* Returns the encoded header for a summary, or a NULL slice if it is too large or memory runs out.
 * `bytes` is the encoding of `header`.
 *
 * The job's context must not outlive the job. It is removed, except for the entries about
 * reruns. */
static jobq_slice strip_context(jobq__summary_scratch *scratch, const jobq__header *header,
                                jobq_slice bytes)
{
    if (header->context_count > 0 || header->arguments.p) {
        jobq__pair kept[RERUN_ENTRIES];
        jobq__header stripped = *header;

        stripped.arguments = jobq__slice(NULL, 0); /* the summary has its own */
        stripped.context = kept;
        stripped.context_count = copy_rerun_entries(header, kept);
        jobq__buf_reset(&scratch->header);
        if (jobq__header_write(&scratch->header, &stripped) < 0)
            return jobq__slice(NULL, 0);
        bytes = jobq__slice(scratch->header.p, scratch->header.n);
    }
    return bytes.n <= HEADER_MAX_BYTES ? bytes : jobq__slice(NULL, 0);
}

/* Returns what the history keeps of a completed job. It is valid until the next call. */
static jobq__ended_attempt summarize(jobq__summary_scratch *scratch,
                                     const jobq__ended_attempt *attempt)
{
    static const jobq__header no_options = {.format = JOBQ_FORMAT_MSGPACK};
    jobq__ended_attempt summary = *attempt;
    jobq__header header;

    if (attempt->header.n == 0) {
        summary.arguments =
            jobq__summary_arguments(&no_options, attempt->body, &scratch->arguments);
        return summary;
    }
    /* An unreadable header is dropped, because its context cannot be removed. */
    jobq__arena_reset(&scratch->arena);
    summary.header = jobq__slice(NULL, 0);
    if (jobq__header_read(attempt->header, &scratch->arena, &header) == 0) {
        summary.header = strip_context(scratch, &header, attempt->header);
        summary.arguments = jobq__summary_arguments(&header, attempt->body, &scratch->arguments);
    }
    return summary;
}

/* The fields of a summary in their stored order, shared by the writer and the reader. */
#define SUMMARY_NUMBERS(a)                                                                 \
    {                                                                                      \
        &(a)->version, &(a)->priority, &(a)->counters.deliveries, &(a)->counters.failures, \
            &(a)->counters.crashes, &(a)->counters.releases, &(a)->enqueued_at_ms,         \
            &(a)->ended_at_ms, &(a)->wait_ms, &(a)->run_us, &(a)->tracked, &(a)->dedup_ms, \
            &(a)->usage.cpu_us, &(a)->usage.peak_kb, &(a)->payload_size                    \
    }
#define SUMMARY_STRINGS(a)                                                             \
    {                                                                                  \
        &(a)->id, &(a)->name, &(a)->header, &(a)->group, &(a)->arguments, &(a)->worker \
    }

/* Numbers have seven bits per byte, lowest first. The top bit is set in all bytes but the last. */
static char *write_varint(char *out, int64_t number)
{
    uint64_t bits = number > 0 ? (uint64_t)number : 0;

    for (; bits > 0x7f; bits >>= 7)
        *out++ = (char)(bits | 0x80);
    *out++ = (char)bits;
    return out;
}

static int64_t read_varint(jobq__decoder *in)
{
    enum { MAX_BITS = 49 }; /* more means damage, and could overflow when callers add numbers */
    int64_t number = 0;

    for (int shift = 0; shift < MAX_BITS; shift += 7) {
        const uint8_t byte = jobq__decode_byte(in);

        number |= (int64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return number;
    }
    in->failed = true;
    return 0;
}

/* Writes the numbers, and then each string after its length. Returns false if out of memory. */
static bool write_summary(jobq__buf *out, const jobq__ended_attempt *attempt)
{
    enum { VARINT_MAX_BYTES = 10 };
    const int64_t *const numbers[] = SUMMARY_NUMBERS(attempt);
    const jobq_slice *const strings[] = SUMMARY_STRINGS(attempt);
    size_t size = JOBQ_ARRAY_LENGTH(numbers) * VARINT_MAX_BYTES;
    char *end;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        size += VARINT_MAX_BYTES + strings[i]->n;
    if (!jobq__buf_reserve(out, size))
        return false;
    end = out->p + out->n;
#pragma GCC unroll 16 /* lets the compiler eliminate `numbers`; this runs for every job */
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        end = write_varint(end, *numbers[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        end = write_varint(end, (int64_t)strings[i]->n);
        if (strings[i]->n > 0)
            memcpy(end, strings[i]->p, strings[i]->n);
        end += strings[i]->n;
    }
    out->n = (size_t)(end - out->p);
    return true;
}

bool jobq__summary_write(jobq__buf *out, const jobq__ended_attempt *attempt,
                         jobq__summary_scratch *scratch)
{
    const jobq__ended_attempt summary = summarize(scratch, attempt);

    return write_summary(out, &summary);
}

bool jobq__summary_read(jobq_slice *data, jobq__ended_attempt *out)
{
    int64_t *const numbers[] = SUMMARY_NUMBERS(out);
    jobq_slice *const strings[] = SUMMARY_STRINGS(out);
    jobq__decoder in = jobq__decoder_of(*data);

    *out = (jobq__ended_attempt){0};
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        *numbers[i] = read_varint(&in);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        const size_t n = (size_t)read_varint(&in);

        if (in.failed || n > in.n)
            return false;
        *strings[i] = jobq__slice(n ? in.p : NULL, n);
        in.p += n;
        in.n -= n;
    }
    *data = jobq__slice(in.p, in.n);
    return out->id.n > 0;
}

void jobq__summary_scratch_free(jobq__summary_scratch *scratch)
{
    jobq__arena_free(&scratch->arena);
    jobq__buf_free(&scratch->header);
    jobq__buf_free(&scratch->arguments);
}
