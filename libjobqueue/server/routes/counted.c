/* SPDX-License-Identifier: MIT */
#include "server/routes/counted.h"

#include <stdlib.h>
#include <string.h>

#include "util/error.h"
#include "util/hash.h"
#include "util/str.h"

/* The longest text fits into a body of 32 KiB. */
enum { HASH_LENGTH = 8, MAX_JOBS = 4000, MAX_LENGTH = MAX_JOBS * HASH_LENGTH };

static void format_hash(const char *id, char out[HASH_LENGTH + 1])
{
    jobq__format(out, HASH_LENGTH + 1, "%08x", (unsigned)jobq__hash32(id, strlen(id)));
}

static int compare_hashes(const void *a, const void *b)
{
    return memcmp(a, b, HASH_LENGTH);
}

void jobq__counted_add(jobq__buf *text, const char *id)
{
    char hash[HASH_LENGTH + 1];

    if (text->n > MAX_LENGTH)
        return;
    format_hash(id, hash);
    jobq__buf_add(text, hash, HASH_LENGTH);
}

void jobq__counted_write(jobq__json *json, jobq__buf *text)
{
    jobq__json_string(json, "counted", text->n > MAX_LENGTH ? NULL : jobq__buf_text(text));
}

int jobq__counted_read(jobq__request *request, jobq__counted *out)
{
    const char *body = request->body;
    const size_t n = request->body_length;

    if (n % HASH_LENGTH != 2 || body[0] != '"' || body[n - 1] != '"')
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "the body must be the `counted` of a dry run, as a JSON string");
    jobq__buf_add(out, body + 1, n - 2);
    if (out->failed)
        return jobq__error_nomem();
    if (out->n > 0)
        qsort(out->p, out->n / HASH_LENGTH, HASH_LENGTH, compare_hashes);
    return 0;
}

bool jobq__counted_has(void *counted, const char *id)
{
    const jobq__counted *hashes = counted;
    char hash[HASH_LENGTH + 1];

    format_hash(id, hash);
    return hashes->n > 0 &&
           bsearch(hash, hashes->p, hashes->n / HASH_LENGTH, HASH_LENGTH, compare_hashes) != NULL;
}
