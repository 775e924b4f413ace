/* SPDX-License-Identifier: MIT
 *
 * A snapshot can lack the body in two ways: a listing omits a large one, and a summary has only the
 * arguments.
 */
#include "core/job/info.h"
#include "payload/arguments.h"
#include "util/error.h"

const void *jobq_info_body(const jobq_info *info, size_t *n_out, int *format_out)
{
    if (n_out)
        *n_out = info->record->body.n;
    if (format_out)
        *format_out = jobq__info_header(info)->format;
    return info->record->body.p;
}

int jobq_info_check(const jobq_info *info)
{
    const jobq_record *record = info->record;
    jobq__arena arena = {0};
    jobq__header header;
    int rc;

    jobq__error_clear();
    if (info->deleted)
        return jobq__error_set(JOBQ_EPAYLOAD,
                               "the payload is unavailable because the job was deleted");
    if (record->omitted_bytes > 0)
        return jobq__error_set(JOBQ_EPAYLOAD, "the job was listed without its payload");
    if (jobq_info_number(info, JOBQ_INFO_STATE) == JOBQ_DONE && record->body.n == 0)
        return jobq__error_set(JOBQ_EPAYLOAD, "the job is done, and its payload was not kept");
    /* The cached header is not used, because it does not keep the message of a decoding error. */
    rc = jobq__header_read(record->header, &arena, &header);
    jobq__arena_free(&arena);
    if (rc == 0)
        return jobq_payload_check(header.format, record->body.p, record->body.n);
    if (rc == JOBQ_ENOMEM)
        return rc;
    return jobq__error_set(JOBQ_EPAYLOAD, "%s", jobq_error_message(jobq_error_last()));
}

/* Returns a copy of the bytes that `info` owns, or a NULL slice if out of memory. Frees the
 * buffer. */
static jobq_slice move_to_info(jobq_info *info, jobq__buf *bytes)
{
    const jobq_slice copy =
        bytes->failed ? jobq__slice(NULL, 0) : jobq__arena_slice(&info->arena, bytes->p, bytes->n);

    jobq__buf_free(bytes);
    return copy.p ? copy : (jobq_slice){0};
}

/* Only the header says which parts of the body are sensitive, so none may be shown without it. */
static jobq_slice body_if_header_is_valid(const jobq_info *info)
{
    jobq__info_header(info); /* sets `header` and `header_is_valid` */
    return info->header_is_valid ? info->record->body : (jobq_slice){0};
}

const void *jobq_info_visible_body(const jobq_info *const_info, size_t *n_out, int *format_out)
{
    jobq_info *info = (jobq_info *)const_info;
    const jobq_slice body = body_if_header_is_valid(info);
    const bool is_redacted = info->header.sensitive.n > 0 && body.n > 0;
    jobq__buf redacted = {0};

    if (!is_redacted) {
        info->visible_body = body;
    } else if (!info->visible_body.p) {
        jobq__payload_redact(&info->header, body, &redacted);
        info->visible_body = move_to_info(info, &redacted);
    }
    if (n_out)
        *n_out = info->visible_body.n;
    if (format_out)
        *format_out = is_redacted ? JOBQ_FORMAT_MSGPACK : info->header.format;
    return info->visible_body.p;
}

/* Returns the bytes from which to extract the job's arguments, and the header that describes them:
 * a summary's MessagePack map with a default header, or else the job's own body and header. */
static jobq_slice find_arguments(const jobq_info *info, const jobq__header **header_out)
{
    static const jobq__header plain = {.format = JOBQ_FORMAT_MSGPACK};
    const jobq_slice of_summary = info->record->arguments;

    *header_out = of_summary.p ? &plain : &info->header;
    return of_summary.p ? of_summary : body_if_header_is_valid(info);
}

const void *jobq_info_arguments(const jobq_info *const_info, size_t *n_out)
{
    jobq_info *info = (jobq_info *)const_info;

    if (!info->arguments.p) {
        const jobq__header *header;
        const jobq_slice payload = find_arguments(info, &header);
        struct jobq_error saved;
        jobq__buf map = {0};

        jobq__error_save(&saved); /* a bad payload must not replace the thread's last error */
        jobq__arguments_encode(header, payload, JOBQ__ARGUMENTS_MAX, &map);
        info->arguments = move_to_info(info, &map);
        if (jobq_payload_check(JOBQ_FORMAT_MSGPACK, info->arguments.p, info->arguments.n) < 0)
            info->arguments = jobq__slice_text("\x80"); /* the empty map */
        jobq__error_restore(&saved);
    }
    *n_out = info->arguments.n;
    return info->arguments.p;
}

bool jobq__info_has_argument(const jobq_info *info, const char *selector)
{
    const jobq__header *header;
    const jobq_slice payload = find_arguments(info, &header);
    bool matches;

    return jobq__arguments_match(header, payload, jobq__slice_text(selector), &matches) == 0 &&
           matches;
}

bool jobq__info_needs_body(const jobq_info *info, const char *selector)
{
    jobq_slice copy;

    if (info->record->omitted_bytes == 0)
        return false;
    /* The header of a job with a large body usually has an abridged copy of the arguments. */
    copy = jobq__info_header(info)->arguments;
    return !copy.p || (selector && jobq__arguments_need_payload(copy, selector));
}

void jobq__info_copy_arguments(jobq_info *info, const jobq_info *summary)
{
    size_t n;
    const void *map = jobq_info_arguments(summary, &n);

    info->arguments = jobq__arena_slice(&info->arena, map, n);
}

bool jobq__info_has_envelope(const jobq_info *info)
{
    const jobq_slice body = body_if_header_is_valid(info);

    return jobq__payload_has_envelope(&info->header, body);
}
