/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes a job's progress and result. The list has three forms:
 *
 *     [percent, note, format, body, error]
 *     [percent, note, format, body, error, log]
 *     [percent, note, format, body, error, name, run_ms]
 *
 * The type of the sixth value tells the last two apart: a log is binary, and a name is a string.
 */
#include "core/record/result.h"

#include <jobqueue/error.h>
#include <jobqueue/payload.h>
#include <string.h>

enum { FIELD_COUNT = 5, LOG_FIELD_COUNT = 6, FLOW_FIELD_COUNT = 7 };
/* MessagePack type bytes. */
enum { FIXARRAY = 0x90, NIL = 0xc0, BIN_32 = 0xc6, FLOAT_64 = 0xcb, INT_64 = 0xd3, STR_32 = 0xdb };

/* ---- writing --------------------------------------------------------------------------------- */

static void put_big_endian(jobq__buf *out, uint64_t value, int bytes)
{
    while (bytes-- > 0)
        jobq__buf_addc(out, (char)(value >> 8 * bytes));
}

static void put_slice(jobq__buf *out, int type_byte, jobq_slice s)
{
    if (!s.p || s.n > UINT32_MAX) {
        jobq__buf_addc(out, (char)NIL);
        return;
    }
    jobq__buf_addc(out, (char)type_byte);
    put_big_endian(out, s.n, 4);
    jobq__buf_add(out, s.p, s.n);
}

static void put_percent(jobq__buf *out, const jobq__stored_result *result)
{
    uint64_t bits;

    if (!result->has_percent) {
        jobq__buf_addc(out, (char)NIL);
        return;
    }
    memcpy(&bits, &result->percent, sizeof(bits));
    jobq__buf_addc(out, (char)FLOAT_64);
    put_big_endian(out, bits, 8);
}

void jobq__stored_result_write(jobq__buf *out, const jobq__stored_result *result)
{
    int field_count = FIELD_COUNT;

    if (result->name.p)
        field_count = FLOW_FIELD_COUNT;
    else if (result->log.p)
        field_count = LOG_FIELD_COUNT;

    jobq__buf_reset(out);
    jobq__buf_addc(out, (char)(FIXARRAY | field_count));
    put_percent(out, result);
    put_slice(out, STR_32, result->note);
    jobq__buf_addc(out, (char)result->format); /* a small integer is its own encoding */
    put_slice(out, BIN_32, result->body);
    put_slice(out, STR_32, result->error);
    if (result->name.p) {
        put_slice(out, STR_32, result->name);
        jobq__buf_addc(out, (char)INT_64);
        put_big_endian(out, (uint64_t)result->run_ms, 8);
    } else if (result->log.p) {
        put_slice(out, BIN_32, result->log);
    }
    if (out->failed)
        jobq__buf_reset(out);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Where the strings are copied. */
typedef struct {
    jobq__arena *arena;
    bool is_out_of_memory;
} string_copier;

static jobq_slice copy_text(string_copier *strings, const jobq_token *token)
{
    const jobq_slice copy = jobq__arena_slice(strings->arena, token->as.text.p, token->as.text.n);

    strings->is_out_of_memory |= !copy.p;
    return copy;
}

static bool read_kind_or_nil(jobq_reader *reader, jobq_kind kind, jobq_token *token)
{
    return jobq_reader_next(reader, token) == 1 && (token->kind == kind || token->kind == JOBQ_NIL);
}

static bool read_slice(jobq_reader *reader, jobq_kind kind, string_copier *strings, jobq_slice *out)
{
    jobq_token token;

    if (!read_kind_or_nil(reader, kind, &token))
        return false;
    if (token.kind == JOBQ_NIL)
        return true;
    *out = copy_text(strings, &token);
    return out->p != NULL;
}

/* Reads the values after `error`, which only the second and third forms have. Ignores unknown
 * values. */
static bool read_optional_fields(jobq_reader *reader, string_copier *strings,
                                 jobq__stored_result *out)
{
    enum { NAME_OR_LOG, RUN_MS };
    jobq_token token;
    int rc;

    for (size_t i = 0; (rc = jobq_reader_next(reader, &token)) == 1; i++)
        if (i == NAME_OR_LOG && token.kind == JOBQ_STR)
            out->name = copy_text(strings, &token);
        else if (i == NAME_OR_LOG && token.kind == JOBQ_BYTES)
            out->log = copy_text(strings, &token);
        else if (i == RUN_MS && token.kind == JOBQ_INT && out->name.p)
            out->run_ms = token.as.integer;
    return rc == 0;
}

static bool read_list_header(jobq_reader *reader)
{
    jobq_token token;

    return jobq_reader_next(reader, &token) == 1 && token.kind == JOBQ_LIST &&
           token.as.count >= FIELD_COUNT;
}

static bool read_percent(jobq_reader *reader, jobq__stored_result *out)
{
    jobq_token token;

    if (!read_kind_or_nil(reader, JOBQ_DOUBLE, &token))
        return false;
    out->has_percent = token.kind == JOBQ_DOUBLE;
    out->percent = out->has_percent ? token.as.number : 0;
    return true;
}

static bool read_format(jobq_reader *reader, jobq__stored_result *out)
{
    jobq_token token;

    if (jobq_reader_next(reader, &token) != 1 || token.kind != JOBQ_INT)
        return false;
    if (token.as.integer < JOBQ_FORMAT_MSGPACK || token.as.integer > JOBQ_FORMAT_JSON)
        return false;
    out->format = (int)token.as.integer;
    return true;
}

static bool read_fields(jobq_reader *reader, string_copier *strings, jobq__stored_result *out)
{
    return read_list_header(reader) && read_percent(reader, out) &&
           read_slice(reader, JOBQ_STR, strings, &out->note) && read_format(reader, out) &&
           read_slice(reader, JOBQ_BYTES, strings, &out->body) &&
           read_slice(reader, JOBQ_STR, strings, &out->error) &&
           read_optional_fields(reader, strings, out);
}

/* A reader that has failed returns the same error from every further call. */
static bool reader_ran_out_of_memory(jobq_reader *reader)
{
    jobq_token ignored = {0};

    return jobq_reader_next(reader, &ignored) == JOBQ_ENOMEM;
}

int jobq__stored_result_decode(jobq_slice bytes, jobq__arena *arena, jobq__stored_result *out)
{
    string_copier strings = {.arena = arena};
    jobq__stored_result result = {0};
    jobq_reader *reader;
    int rc = 0;

    *out = (jobq__stored_result){0};
    if (!bytes.p)
        return JOBQ_EPAYLOAD;
    reader = jobq_reader_new();
    if (!reader)
        return JOBQ_ENOMEM;

    jobq_reader_open(reader, JOBQ_FORMAT_MSGPACK, bytes.p, bytes.n);
    if (read_fields(reader, &strings, &result))
        *out = result;
    else
        rc = reader_ran_out_of_memory(reader) ? JOBQ_ENOMEM : JOBQ_EPAYLOAD;
    jobq_reader_free(reader);
    return strings.is_out_of_memory ? JOBQ_ENOMEM : rc;
}

bool jobq__stored_result_read(jobq_slice bytes, jobq__arena *arena, jobq__stored_result *out)
{
    return jobq__stored_result_decode(bytes, arena, out) == 0;
}
