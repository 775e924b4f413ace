/* SPDX-License-Identifier: MIT
 *
 *     {"customer": 42, "to": "ada@example.com", "charge_id": "ch_3Mx", "pin": 4938}  becomes
 *     {"customer": 42, "to": "(hidden b5fc85e5)", "charge_id": "ch_3Mx", "pin": "(hidden)"}
 */
#include "core/metrics/summary_arguments.h"

#include <string.h>

#include "payload/arguments.h"
#include "payload/mask.h"
#include "payload/packer.h"
#include "util/str.h"

enum {
    MAX_BYTES = 2048,
    MAP_START_MAX_BYTES = 3,
    MAX_NUMBER_DIGITS = 9, /* longer ones are often phone, card or account numbers */
    MAX_NAMED_ID_BYTES = 64,
    UUID_LENGTH = 36,
    ULID_LENGTH = 26
};

/* ---- the values that are kept ---------------------------------------------------------------- */

static bool is_letter(char c)
{
    return jobq__to_lower(c) >= 'a' && jobq__to_lower(c) <= 'z';
}

static bool is_number(const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!jobq__is_digit(p[i]))
            return false;
    return n <= MAX_NUMBER_DIGITS;
}

static bool is_uuid(const char *p, size_t n)
{
    for (size_t i = 0; n == UUID_LENGTH && i < n; i++)
        if (i == 8 || i == 13 || i == 18 || i == 23 ? p[i] != '-' : jobq__hex_digit(p[i]) < 0)
            return false;
    return n == UUID_LENGTH;
}

/* A ULID begins with a time, whose first digit is 0 until the year 3084. */
static bool is_ulid(const char *p, size_t n)
{
    for (size_t i = 0; n == ULID_LENGTH && i < n; i++)
        if (!jobq__is_digit(p[i]) && !is_letter(p[i]))
            return false;
    return n == ULID_LENGTH && p[0] == '0';
}

/* Such as "ch_3Mx" or "INV-2027-001". An address or a link is no id, whatever its name. */
static bool is_single_word(const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!jobq__is_digit(p[i]) && !is_letter(p[i]) && p[i] != '_' && p[i] != '-')
            return false;
    return n <= MAX_NAMED_ID_BYTES;
}

static bool is_id(jobq_slice name, const char *p, size_t n)
{
    if (is_number(p, n))
        return true;
    /* Whoever knows the id of a session can often use it. */
    return (is_uuid(p, n) || is_ulid(p, n) ||
            (jobq__argument_is_named_id(name) && is_single_word(p, n))) &&
           !jobq__str_icontains(name.p, name.n, "session");
}

typedef enum { KEEP_VALUE, KEEP_DIGEST, KEEP_NOTHING } retention;

static retention retention_of(jobq_slice name, const jobq_token *value)
{
    if (value->kind == JOBQ_NIL || value->kind == JOBQ_BOOL)
        return KEEP_VALUE;
    /* Trying all codes would find the one with a given digest at once. */
    if (jobq__argument_is_code(name) || jobq__argument_is_masked(name, value))
        return KEEP_NOTHING;
    if (value->kind == JOBQ_STR)
        return is_id(name, value->as.text.p, value->as.text.n) ? KEEP_VALUE : KEEP_DIGEST;
    return value->kind == JOBQ_TIME ? KEEP_DIGEST : KEEP_VALUE;
}

/* A map's keys can be data too, as in {"ada@example.com": 3}. */
static bool has_text_in_name(jobq_slice name)
{
    for (const char *p = name.p, *end = p + name.n; p < end; p++)
        if (*p == ' ' || *p == '@' || *p == '/' || *p == '+')
            return true;
    return false;
}

/* ---- copying --------------------------------------------------------------------------------- */

static void add_scalar(jobq__buf *out, jobq_slice name, const jobq__value *v)
{
    const retention kept = retention_of(name, &v->token);

    if (kept == KEEP_VALUE) {
        jobq__buf_add(out, v->encoded.p, v->encoded.n);
    } else if (kept == KEEP_NOTHING) {
        jobq__pack_mask(out);
    } else if (v->token.kind == JOBQ_STR) {
        jobq__pack_digest(out, (jobq_slice){v->token.as.text.p, v->token.as.text.n});
    } else {
        jobq__buf time = {0};

        jobq__argument_format_time(&time, &v->token.as.time);
        jobq__pack_digest(out, (jobq_slice){time.p, time.n});
        out->failed |= time.failed;
        jobq__buf_free(&time);
    }
}

/* If not all arguments fit, they are copied in two passes, so that long lists and many texts cannot
 * displace the id by which a customer's jobs are found and erased. */
typedef enum { ALL, IDS, OTHERS } pass;

typedef struct {
    jobq__buf *out;
    size_t count;
    pass pass;
    size_t ids_to_skip; /* the pass IDS has copied them */
    bool has_overflowed;
} argument_copy;

/* Stops early once the map is too large. */
static void add_list(const argument_copy *copy, const jobq__argument *list)
{
    const size_t length = list->value->token.as.count;
    const bool is_cut = copy->pass != ALL && length > JOBQ__ARGUMENTS_MAX;
    const size_t kept = is_cut ? JOBQ__ARGUMENTS_MAX : length;
    msgpack_packer packer = jobq__packer(copy->out);
    jobq_slice elements = jobq__value_contents(list->value);
    jobq__value element;

    msgpack_pack_array(&packer, kept + is_cut);
    for (size_t i = 0;
         i < kept && copy->out->n <= MAX_BYTES && jobq__value_take_unwrapped(&elements, &element);
         i++)
        add_scalar(copy->out, list->name, &element);
    if (is_cut)
        jobq__pack_string(copy->out, JOBQ__ELLIPSIS, strlen(JOBQ__ELLIPSIS));
}

static bool belongs_to_pass(argument_copy *copy, const jobq__argument *argument)
{
    const jobq_token *token = &argument->value->token;

    if (copy->pass == ALL)
        return true;
    if ((token->kind != JOBQ_INT && token->kind != JOBQ_UINT && token->kind != JOBQ_STR) ||
        retention_of(argument->name, token) != KEEP_VALUE)
        return copy->pass == OTHERS;
    if (copy->ids_to_skip == 0)
        return true;
    copy->ids_to_skip--;
    return false;
}

static bool add_argument(void *context, const jobq__argument *argument)
{
    argument_copy *copy = context;
    /* The ids leave room for the rest, because a large map can have many numbers. */
    const size_t max_bytes = copy->pass == IDS ? MAX_BYTES / 2 : MAX_BYTES;
    const size_t before = copy->out->n;

    if (has_text_in_name(argument->name) || !belongs_to_pass(copy, argument))
        return true;
    jobq__pack_string(copy->out, argument->name.p, argument->name.n);
    if (argument->value->token.kind == JOBQ_LIST)
        add_list(copy, argument);
    else
        add_scalar(copy->out, argument->name, argument->value);
    if (copy->out->n <= max_bytes) {
        copy->count++;
        return true;
    }
    copy->out->n = before;
    copy->has_overflowed = true;
    /* After a list that does not fit, a scalar still may. */
    return copy->pass != ALL && argument->value->token.kind == JOBQ_LIST;
}

static void run_pass(argument_copy *copy, pass which, const jobq__header *header, jobq_slice body)
{
    copy->pass = which;
    copy->out->failed |= jobq__arguments_visit(header, body, add_argument, copy) < 0;
}

/* Writes the start of a MessagePack map into the room that was left for it, and returns the map. */
static jobq_slice finish_map(const argument_copy *copy)
{
    enum { FIXMAP = 0x80, FIXMAP_MAX_COUNT = 15, MAP16 = 0xde };
    unsigned char *p = (unsigned char *)copy->out->p;

    if (copy->count <= FIXMAP_MAX_COUNT) {
        p[2] = (unsigned char)(FIXMAP | copy->count);
        return (jobq_slice){p + 2, copy->out->n - 2};
    }
    p[0] = MAP16;
    p[1] = (unsigned char)(copy->count >> 8);
    p[2] = (unsigned char)copy->count;
    return (jobq_slice){p, copy->out->n};
}

jobq_slice jobq__summary_arguments(const jobq__header *header, jobq_slice body, jobq__buf *scratch)
{
    argument_copy copy = {.out = scratch};

    jobq__buf_reset(scratch);
    jobq__buf_add(scratch, (char[MAP_START_MAX_BYTES]){0}, MAP_START_MAX_BYTES);
    run_pass(&copy, ALL, header, body);
    if (copy.has_overflowed) {
        scratch->n = MAP_START_MAX_BYTES;
        copy.count = 0;
        run_pass(&copy, IDS, header, body);
        copy.ids_to_skip = copy.count;
        run_pass(&copy, OTHERS, header, body);
    }
    if (scratch->failed) {
        return (jobq_slice){0};
    }
    return finish_map(&copy);
}
