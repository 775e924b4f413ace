/* SPDX-License-Identifier: MIT
 *
 * Converts encoded payloads to and from JSON. A map becomes a JSON object unless it has a
 * non-string key or would be mistaken for the notation of a type that JSON lacks, such as
 * {"$bytes": ...}. A first pass finds those maps, and the second writes them as
 * {"$map": [[key, value], ...]}.
 */
#include <math.h>

#include "payload/json_text.h"
#include "payload/reader.h"
#include "util/alloc.h"
#include "util/base64.h"
#include "util/error.h"

/* How a container is printed: {...}, {"$map": [...]} or [...]. */
enum { AS_OBJECT, AS_PAIRS, AS_LIST };

/* Both passes recurse, to at most the JOBQ_MAX_DEPTH levels that the reader accepts. The reader
 * repeats its first error on every later call, so only run_pass has to check for errors. */
typedef struct {
    jobq_reader reader;
    jobq__buf out;
    jobq__buf map_styles; /* one byte per map in order of opening: AS_OBJECT or AS_PAIRS */
    size_t next_map;      /* the position of the second pass in map_styles */
} json_printer;

/* ---- first pass: find the maps that need "$map" ---------------------------------------------- */

static bool needs_pairs(const jobq_token *map, const jobq_token *key)
{
    return key->kind != JOBQ_STR ||
           (map->as.count == 1 &&
            jobq__json_tag(key->as.text.p, key->as.text.n) != JOBQ__JSON_TAG_NONE);
}

/* Reads the rest of the value that begins with `token`, and appends the style of each map in it. */
static void classify_value(json_printer *printer, const jobq_token *token)
{
    const size_t style_index = printer->map_styles.n;
    jobq_token child;

    if (token->kind == JOBQ_MAP)
        jobq__buf_addc(&printer->map_styles, AS_OBJECT);
    for (size_t i = 0; i < jobq__token_children(token); i++) {
        if (jobq__reader_step(&printer->reader, &child) <= 0)
            break;
        if (child.key && !printer->map_styles.failed && needs_pairs(token, &child))
            printer->map_styles.p[style_index] = AS_PAIRS;
        classify_value(printer, &child);
    }
}

/* ---- second pass: print ---------------------------------------------------------------------- */

static void add_time(jobq__buf *out, const jobq_token *token)
{
    jobq__buf_adds(out, "{\"$time\":\"");
    jobq__rfc3339_add(out, &token->as.time);
    jobq__buf_adds(out, "\"}");
}

static void add_bytes(jobq__buf *out, const jobq_token *token)
{
    jobq__buf_adds(out, "{\"$bytes\":\"");
    jobq__base64_add(out, token->as.text.p, token->as.text.n);
    jobq__buf_adds(out, "\"}");
}

static void add_number(jobq__buf *out, double value)
{
    if (isnan(value))
        jobq__buf_adds(out, "{\"$double\":\"NaN\"}");
    else if (isinf(value))
        jobq__buf_adds(out,
                       value < 0 ? "{\"$double\":\"-Infinity\"}" : "{\"$double\":\"Infinity\"}");
    else
        jobq__json_add_double(out, value);
}

static void add_value(json_printer *printer, const jobq_token *token);

static void add_container(json_printer *printer, const jobq_token *token)
{
    static const struct {
        const char *open, *before_key, *before_value, *close;
    } styles[] = {[AS_OBJECT] = {"{", ",", ":", "}"},
                  [AS_PAIRS] = {"{\"$map\":[[", "],[", ",", "]]}"},
                  [AS_LIST] = {"[", "", ",", "]"}};
    const int style = token->kind == JOBQ_LIST
                          ? AS_LIST
                          : (unsigned char)printer->map_styles.p[printer->next_map++];
    jobq_token child;

    jobq__buf_adds(&printer->out, styles[style].open);
    for (size_t i = 0; i < jobq__token_children(token); i++) {
        if (jobq__reader_step(&printer->reader, &child) <= 0)
            break;
        if (i > 0)
            jobq__buf_adds(&printer->out,
                           child.key ? styles[style].before_key : styles[style].before_value);
        add_value(printer, &child);
    }
    jobq__buf_adds(&printer->out, styles[style].close);
}

static void add_value(json_printer *printer, const jobq_token *token)
{
    jobq__buf *out = &printer->out;

    switch (token->kind) {
    case JOBQ_NIL:
        jobq__buf_adds(out, "null");
        break;
    case JOBQ_BOOL:
        jobq__buf_adds(out, token->as.boolean ? "true" : "false");
        break;
    case JOBQ_INT:
        jobq__buf_addf(out, "%lld", (long long)token->as.integer);
        break;
    case JOBQ_UINT:
        jobq__buf_addf(out, "%llu", (unsigned long long)token->as.unsigned_integer);
        break;
    case JOBQ_DOUBLE:
        add_number(out, token->as.number);
        break;
    case JOBQ_STR:
        jobq__json_add_string(out, token->as.text.p, token->as.text.n, SIZE_MAX);
        break;
    case JOBQ_BYTES:
        add_bytes(out, token);
        break;
    case JOBQ_TIME:
        add_time(out, token);
        break;
    case JOBQ_LIST:
    case JOBQ_MAP:
        add_container(printer, token);
        break;
    }
}

static int run_pass(json_printer *printer, int format, const void *p, size_t n,
                    void (*visit)(json_printer *printer, const jobq_token *token))
{
    jobq_token token;
    int rc;

    jobq_reader_open(&printer->reader, format, p, n);
    rc = jobq__reader_step(&printer->reader, &token);
    if (rc > 0) {
        visit(printer, &token);
        rc = jobq__reader_step(&printer->reader, &token); /* the end, or an error from the visit */
    }
    if (rc < 0)
        return rc;

    jobq__buf_text(&printer->out); /* adds the terminating NUL */
    return printer->out.failed || printer->map_styles.failed ? jobq__error_nomem() : 0;
}

int jobq_payload_to_json(int format, const void *p, size_t n, char **text_out, size_t *n_out)
{
    json_printer printer = {.next_map = 0};
    int rc;

    jobq__error_clear();
    jobq__reader_init(&printer.reader);
    rc = run_pass(&printer, format, p, n, classify_value);
    if (rc >= 0)
        rc = run_pass(&printer, format, p, n, add_value);
    jobq__reader_fini(&printer.reader);
    jobq__buf_free(&printer.map_styles);
    if (rc < 0) {
        jobq__buf_free(&printer.out);
        return rc;
    }
    *text_out = printer.out.p;
    if (n_out)
        *n_out = printer.out.n;
    return 0;
}

void jobq_text_free(char *text)
{
    jobq__free(text);
}

/* ---- from JSON ------------------------------------------------------------------------------- */

static int write_token(jobq_writer *w, const jobq_token *token)
{
    switch (token->kind) {
    case JOBQ_NIL:
        return jobq_writer_nil(w);
    case JOBQ_BOOL:
        return jobq_writer_bool(w, token->as.boolean);
    case JOBQ_INT:
        return jobq_writer_int(w, token->as.integer);
    case JOBQ_UINT:
        return jobq_writer_uint(w, token->as.unsigned_integer);
    case JOBQ_DOUBLE:
        return jobq_writer_double(w, token->as.number);
    case JOBQ_STR:
        return jobq_writer_str(w, token->as.text.p, token->as.text.n);
    case JOBQ_BYTES:
        return jobq_writer_bytes(w, token->as.text.p, token->as.text.n);
    case JOBQ_LIST:
        return jobq_writer_list(w, token->as.count);
    case JOBQ_MAP:
        return jobq_writer_map(w, token->as.count);
    default:
        return jobq_writer_time(w, &token->as.time);
    }
}

int jobq__reader_copy(jobq_reader *r, const jobq_token *first, jobq_writer *w)
{
    jobq_token token;
    int rc = w ? write_token(w, first) : 0;

    for (size_t left = jobq__token_children(first); left > 0 && rc == 0; left--) {
        rc = jobq__reader_step(r, &token);
        if (rc > 0)
            rc = jobq__reader_copy(r, &token, w);
    }
    return rc;
}

int jobq_payload_from_json(jobq_writer *w, const char *text, size_t n)
{
    jobq_reader r;
    jobq_token token;
    /* Validate first, because invalid input must not modify the writer. */
    int rc = jobq_payload_check(JOBQ_FORMAT_JSON, text, n);

    if (rc < 0)
        return rc;
    jobq__reader_init(&r);
    jobq_reader_open(&r, JOBQ_FORMAT_JSON, text, n);
    rc = jobq__reader_step(&r, &token);
    if (rc > 0)
        rc = jobq__reader_copy(&r, &token, w);
    jobq__reader_fini(&r);
    return rc;
}
