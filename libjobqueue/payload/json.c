/* SPDX-License-Identifier: MIT
 *
 * Converts bodies to and from JSON. A map becomes a JSON object unless it has a non-string key or
 * looks like a tagged value such as {"$bytes": ...}. Those maps are found in a first pass and
 * written as {"$map": [[key, value], ...]}.
 */
#include <math.h>

#include "payload/json_text.h"
#include "payload/reader.h"
#include "util/alloc.h"
#include "util/error.h"

enum { PLAIN, AS_PAIRS, LIST };

/* Both passes recurse, which the reader limits to JOBQ_MAX_DEPTH levels. It also keeps its first
 * error, so that is checked once after each pass. */
typedef struct {
    jobq_reader reader;
    jobq__buf out;
    jobq__buf map_styles; /* one byte per map in order of opening: PLAIN or AS_PAIRS */
    size_t next_map;
} json_printer;

/* ---- first pass: find the maps that need "$map" ---------------------------------------------- */

static bool needs_pairs(const jobq_token *map, const jobq_token *key)
{
    return key->kind != JOBQ_STR ||
           (map->as.count == 1 &&
            jobq__json_tag(key->as.text.p, key->as.text.n) != JOBQ__JSON_TAG_NONE);
}

static void classify_value(json_printer *j, const jobq_token *t)
{
    const size_t map = j->map_styles.n;
    jobq_token child;

    if (t->kind == JOBQ_MAP)
        jobq__buf_addc(&j->map_styles, PLAIN);
    for (size_t i = 0; i < jobq__token_children(t) && jobq__reader_step(&j->reader, &child) > 0;
         i++) {
        if (child.key && !j->map_styles.failed && needs_pairs(t, &child))
            j->map_styles.p[map] = AS_PAIRS;
        classify_value(j, &child);
    }
}

/* ---- second pass: print ---------------------------------------------------------------------- */

static void add_time(jobq__buf *out, const jobq_token *t)
{
    jobq__buf_adds(out, "{\"$time\":\"");
    jobq__rfc3339_add(out, &t->as.time);
    jobq__buf_adds(out, "\"}");
}

static void add_bytes(jobq__buf *out, const jobq_token *t)
{
    jobq__buf_adds(out, "{\"$bytes\":\"");
    jobq__base64_add(out, t->as.text.p, t->as.text.n);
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

static void add_value(json_printer *j, const jobq_token *t);

static void add_container(json_printer *j, const jobq_token *t)
{
    static const struct {
        const char *open, *before_key, *before_value, *close;
    } styles[] = {[PLAIN] = {"{", ",", ":", "}"},
                  [AS_PAIRS] = {"{\"$map\":[[", "],[", ",", "]]}"},
                  [LIST] = {"[", "", ",", "]"}};
    const int style = t->kind == JOBQ_LIST ? LIST : (unsigned char)j->map_styles.p[j->next_map++];
    jobq_token child;

    jobq__buf_adds(&j->out, styles[style].open);
    for (size_t i = 0; i < jobq__token_children(t) && jobq__reader_step(&j->reader, &child) > 0;
         i++) {
        if (i > 0)
            jobq__buf_adds(&j->out,
                           child.key ? styles[style].before_key : styles[style].before_value);
        add_value(j, &child);
    }
    jobq__buf_adds(&j->out, styles[style].close);
}

static void add_value(json_printer *j, const jobq_token *t)
{
    jobq__buf *out = &j->out;

    switch (t->kind) {
    case JOBQ_NIL:
        jobq__buf_adds(out, "null");
        break;
    case JOBQ_BOOL:
        jobq__buf_adds(out, t->as.boolean ? "true" : "false");
        break;
    case JOBQ_INT:
        jobq__buf_addf(out, "%lld", (long long)t->as.integer);
        break;
    case JOBQ_UINT:
        jobq__buf_addf(out, "%llu", (unsigned long long)t->as.unsigned_integer);
        break;
    case JOBQ_DOUBLE:
        add_number(out, t->as.number);
        break;
    case JOBQ_STR:
        jobq__json_add_string(out, t->as.text.p, t->as.text.n, SIZE_MAX);
        break;
    case JOBQ_BYTES:
        add_bytes(out, t);
        break;
    case JOBQ_TIME:
        add_time(out, t);
        break;
    case JOBQ_LIST:
    case JOBQ_MAP:
        add_container(j, t);
        break;
    }
}

static int run_pass(json_printer *j, int format, const void *p, size_t n,
                    void (*visit)(json_printer *j, const jobq_token *t))
{
    jobq_token t;
    int rc;

    jobq_reader_open(&j->reader, format, p, n);
    while ((rc = jobq__reader_step(&j->reader, &t)) > 0)
        visit(j, &t);
    jobq__buf_text(&j->out);
    return rc == 0 && (j->out.failed || j->map_styles.failed) ? jobq__error_nomem() : rc;
}

int jobq_payload_to_json(int format, const void *p, size_t n, char **text_out, size_t *n_out)
{
    json_printer j = {.next_map = 0};
    int rc;

    jobq__error_clear();
    jobq__reader_init(&j.reader);
    rc = run_pass(&j, format, p, n, classify_value);
    rc = rc < 0 ? rc : run_pass(&j, format, p, n, add_value);
    jobq__reader_fini(&j.reader);
    jobq__buf_free(&j.map_styles);
    if (rc < 0) {
        jobq__buf_free(&j.out);
        return rc;
    }
    *text_out = j.out.p;
    *n_out = j.out.n;
    return 0;
}

void jobq_text_free(char *text)
{
    jobq__free(text);
}

/* ---- from JSON ------------------------------------------------------------------------------- */

static int write_token(jobq_writer *w, const jobq_token *t)
{
    switch (t->kind) {
    case JOBQ_NIL:
        return jobq_writer_nil(w);
    case JOBQ_BOOL:
        return jobq_writer_bool(w, t->as.boolean);
    case JOBQ_INT:
        return jobq_writer_int(w, t->as.integer);
    case JOBQ_UINT:
        return jobq_writer_uint(w, t->as.unsigned_integer);
    case JOBQ_DOUBLE:
        return jobq_writer_double(w, t->as.number);
    case JOBQ_STR:
        return jobq_writer_str(w, t->as.text.p, t->as.text.n);
    case JOBQ_BYTES:
        return jobq_writer_bytes(w, t->as.text.p, t->as.text.n);
    case JOBQ_LIST:
        return jobq_writer_list(w, t->as.count);
    case JOBQ_MAP:
        return jobq_writer_map(w, t->as.count);
    default:
        return jobq_writer_time(w, &t->as.time);
    }
}

int jobq__reader_copy(jobq_reader *r, const jobq_token *first, jobq_writer *w)
{
    jobq_token t;
    int rc = w ? write_token(w, first) : 0;

    for (size_t left = jobq__token_children(first); left > 0 && rc == 0; left--)
        if ((rc = jobq__reader_step(r, &t)) > 0)
            rc = jobq__reader_copy(r, &t, w);
    return rc;
}

int jobq_payload_from_json(jobq_writer *w, const char *text, size_t n)
{
    jobq_reader r;
    jobq_token t;
    /* Validate first, because invalid input must not modify the writer. */
    int rc = jobq_payload_check(JOBQ_FORMAT_JSON, text, n);

    if (rc < 0)
        return rc;
    jobq__reader_init(&r);
    jobq_reader_open(&r, JOBQ_FORMAT_JSON, text, n);
    if ((rc = jobq__reader_step(&r, &t)) > 0)
        rc = jobq__reader_copy(&r, &t, w);
    jobq__reader_fini(&r);
    return rc;
}
