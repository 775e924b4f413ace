/* SPDX-License-Identifier: MIT */
#include "payload/quotes.h"

#include <string.h>

#include "payload/entries.h"
#include "payload/mask.h"
#include "payload/redact.h"

static bool add_text(void *context, jobq_slice text)
{
    jobq__hidden_texts *hidden = context;

    if (text.n < JOBQ__MASKED_MIN_BYTES || text.n > JOBQ__MASKED_MAX_BYTES)
        return true;
    text = jobq__arena_slice(hidden->arena, text.p, text.n);
    hidden->items = jobq__arena_grow(hidden->arena, hidden->items, hidden->count, sizeof(text));
    hidden->is_out_of_memory = !text.p || !hidden->items;
    if (hidden->is_out_of_memory)
        return false;
    hidden->items[hidden->count++] = text;
    return hidden->count < JOBQ__MASKED_MAX_COUNT;
}

jobq__hidden_texts jobq__hidden_texts_of(const jobq__header *header, jobq_slice body,
                                         jobq__arena *arena)
{
    jobq__hidden_texts hidden = {.arena = arena};

    jobq__payload_visit_hidden(header, body, add_text, &hidden);
    return hidden;
}

static bool quotes_hidden_text(const jobq__hidden_texts *hidden, const jobq_token *token)
{
    if (token->kind != JOBQ_STR && token->kind != JOBQ_BYTES)
        return false;
    for (size_t i = 0; i < hidden->count; i++)
        if (memmem(token->as.text.p, token->as.text.n, hidden->items[i].p, hidden->items[i].n))
            return true;
    return false;
}

/* Map keys stay, because two masks would be duplicate keys. */
static bool copy_without_quotes(const jobq__hidden_texts *hidden, const jobq__value *v, int depth,
                                jobq__buf *out)
{
    jobq_slice contents = jobq__value_contents(v);
    bool has_quotes = false;
    jobq__value child;

    if (depth > JOBQ_MAX_DEPTH || quotes_hidden_text(hidden, &v->token)) {
        jobq__pack_mask(out);
        return true;
    }
    jobq__buf_add(out, v->encoded.p, v->encoded.n - contents.n); /* a scalar, or a start */
    for (size_t i = 0; jobq__value_take(&contents, &child); i++) {
        if (v->token.kind == JOBQ_MAP && i % 2 == 0)
            jobq__buf_add(out, child.encoded.p, child.encoded.n);
        else
            has_quotes |= copy_without_quotes(hidden, &child, depth + 1, out);
    }
    return has_quotes;
}

jobq_slice jobq__value_hide_quotes(const jobq__hidden_texts *hidden, jobq_slice value, int *format)
{
    jobq__entry_iterator converter = {0};
    jobq__buf copy = {0};
    jobq_slice msgpack = value;
    jobq__value root;

    if (hidden->is_out_of_memory)
        return (jobq_slice){0};
    if (hidden->count == 0 || !value.p)
        return value;
    if (*format == JOBQ_FORMAT_JSON)
        msgpack = jobq__entries_convert_json(&converter, value);
    if (jobq__value_take(&msgpack, &root) && copy_without_quotes(hidden, &root, 0, &copy)) {
        value = jobq__arena_slice(hidden->arena, copy.p, copy.n);
        *format = JOBQ_FORMAT_MSGPACK;
    }
    if (copy.failed || converter.is_out_of_memory || !value.p)
        value = (jobq_slice){0};
    jobq__entries_close(&converter);
    jobq__buf_free(&copy);
    return value;
}
