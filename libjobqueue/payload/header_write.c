/* SPDX-License-Identifier: MIT
 *
 * Encodes a job header.
 */
#include <msgpack.h>

#include "payload/header.h"
#include "payload/header_fields.h"
#include "util/error.h"

/* msgpack-c's output callback. The buffer remembers a failure. */
static int append(void *data, const char *p, size_t n)
{
    jobq__buf_add(data, p, n);
    return 0;
}

static inline unsigned bit_if(bool is_set, header_field f)
{
    return (unsigned)is_set << f;
}

#define MARK_INTEGER(key, option, member) present |= bit_if(h->has_##option, FIELD_##option);
#define MARK_STRING(key, option) present |= bit_if(h->option.n > 0, FIELD_##option);

/* Returns a mask in which bit f is set if the field f must be written. */
static unsigned present_fields(const jobq__header *h)
{
    const bool backoff = h->has_backoff && (h->backoff_exponential || h->backoff_count > 0);
    unsigned present = 0;

    JOBQ__HEADER_INTEGERS(MARK_INTEGER)
    JOBQ__HEADER_STRINGS(MARK_STRING)
    present |= bit_if(backoff, h->backoff_exponential ? FIELD_EXPONENTIAL : FIELD_BACKOFF);
    present |=
        bit_if(h->has_retry_until, h->retry_until_relative ? FIELD_RETRY_IN : FIELD_RETRY_AT);
    present |= bit_if(h->has_expires, h->expires_relative ? FIELD_EXPIRES_IN : FIELD_EXPIRES_AT);
    present |= bit_if(h->drop_expired, FIELD_DROP);
    present |= bit_if(h->until_started, FIELD_UNTIL_STARTED);
    present |= bit_if(h->flow.id.p != NULL, FIELD_FLOW);
    present |= bit_if(h->extra_tries > 0, FIELD_EXTRA_TRIES);
    present |= bit_if(h->arguments.n > 0, FIELD_ARGUMENTS);
    present |= bit_if(h->context_count > 0, FIELD_CONTEXT);
    return present;
}

static void put_numbers(msgpack_packer *packer, const int64_t *numbers, size_t n)
{
    msgpack_pack_array(packer, n);
    for (size_t i = 0; i < n; i++)
        msgpack_pack_int64(packer, numbers[i]);
}

static void put_string(msgpack_packer *packer, jobq_slice text)
{
    msgpack_pack_str(packer, text.n);
    if (text.n)
        msgpack_pack_str_body(packer, text.p, text.n);
}

static void put_context(msgpack_packer *packer, const jobq__header *h)
{
    msgpack_pack_map(packer, h->context_count);
    for (size_t i = 0; i < h->context_count; i++) {
        put_string(packer, h->context[i].key);
        put_string(packer, h->context[i].value);
    }
}

static void put_flow(msgpack_packer *packer, const jobq__flow_link *flow)
{
    msgpack_pack_array(packer, flow->key.p ? 3 : 2);
    put_string(packer, flow->id);
    put_string(packer, flow->home);
    if (flow->key.p)
        put_string(packer, flow->key);
}

static size_t backoff_entries(const jobq__header *h)
{
    return h->backoff_count < JOBQ__HEADER_BACKOFF_MAX ? h->backoff_count
                                                       : JOBQ__HEADER_BACKOFF_MAX;
}

#define PUT_INTEGER(key, option, member)       \
    case FIELD_##option:                       \
        msgpack_pack_int64(packer, h->member); \
        break;
#define PUT_STRING(key, option)        \
    case FIELD_##option:               \
        put_string(packer, h->option); \
        break;

static void put_field(msgpack_packer *packer, const jobq__header *h, header_field f)
{
    put_string(packer, (jobq_slice){&field_keys[f], 1});
    switch (f) {
        JOBQ__HEADER_INTEGERS(PUT_INTEGER)
        JOBQ__HEADER_STRINGS(PUT_STRING)
    case FIELD_BACKOFF:
        put_numbers(packer, h->backoff_ms, backoff_entries(h));
        break;
    case FIELD_EXPONENTIAL:
        put_numbers(packer, h->backoff_ms, 2 /* base and cap */);
        break;
    case FIELD_RETRY_AT:
    case FIELD_RETRY_IN:
        msgpack_pack_int64(packer, h->retry_until_ms);
        break;
    case FIELD_EXPIRES_AT:
    case FIELD_EXPIRES_IN:
        msgpack_pack_int64(packer, h->expires_ms);
        break;
    case FIELD_DROP:
    case FIELD_UNTIL_STARTED:
        msgpack_pack_true(packer);
        break;
    case FIELD_FLOW:
        put_flow(packer, &h->flow);
        break;
    case FIELD_EXTRA_TRIES:
        msgpack_pack_int64(packer, h->extra_tries);
        break;
    case FIELD_ARGUMENTS:
        msgpack_pack_bin(packer, h->arguments.n);
        msgpack_pack_bin_body(packer, h->arguments.p, h->arguments.n);
        break;
    default: /* FIELD_CONTEXT */
        put_context(packer, h);
    }
}

static void put_options(jobq__buf *out, const jobq__header *h, unsigned present)
{
    size_t known_count = 0;
    msgpack_packer packer;

    for (int f = 0; f < FIELD_COUNT; f++)
        known_count += (present >> f) & 1;

    msgpack_packer_init(&packer, out, append);
    msgpack_pack_map(&packer, known_count + h->unknown_count);
    for (int f = 0; f < FIELD_COUNT; f++)
        if ((present >> f) & 1)
            put_field(&packer, h, (header_field)f);
    if (h->unknown_count > 0)
        jobq__buf_add(out, h->unknown.p, h->unknown.n);
}

int jobq__header_write(jobq__buf *out, const jobq__header *h)
{
    const char prefix[PREFIX_SIZE] = {JOBQ__HEADER_VERSION,
                                      h->format == JOBQ_FORMAT_JSON ? 'j' : 'm'};
    const unsigned present = present_fields(h);
    const bool has_options = present != 0 || h->unknown_count > 0;
    const size_t start = out->n;

    if (!has_options && h->format == JOBQ_FORMAT_MSGPACK)
        return 0; /* an empty header stands for the defaults */
    jobq__buf_add(out, prefix, sizeof(prefix));
    if (has_options)
        put_options(out, h, present);
    if (!out->failed)
        return 0;
    out->n = start;
    return jobq__error_nomem();
}
