/* SPDX-License-Identifier: MIT
 *
 * Lets a request to erase the jobs with an argument, such as user_id=42, also find the jobs that
 * derive from them, such as the later jobs of a Laravel chain.
 *
 * Each job is stored with a map of strings, its context. In a derived job, the key "$origin" has
 * the id of the job that it derives from, and the arguments that it inherits. They are hashed, so
 * that personal data is not copied. If B derives from A, C from B, and D from C:
 *
 *     id   own arguments   "$origin"                         found by user_id=42
 *     A    user_id=42                                        yes
 *     B    file=9          A HASH(user_id=42)                yes
 *     C    user_id=7       B HASH(file=9) HASH(user_id=42)   no: its own user_id overrides that
 *     D                    C HASH(user_id=7) HASH(file=9)    no
 *
 * A HASH has 8 hexadecimal digits for the argument's name, and then 16 for its value, so that
 * either can be compared alone.
 */
#include "core/job/origin.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "driver/common.h"
#include "payload/arguments.h"
#include "util/hash.h"

enum { NAME_DIGITS = 8, VALUE_DIGITS = 16, HASH_DIGITS = NAME_DIGITS + VALUE_DIGITS };
enum { SPACE_AND_HASH = 1 + HASH_DIGITS };
enum { MAX_HASHES = 2 * JOBQ__ARGUMENTS_MAX }; /* keeps the value from growing along a chain */

/* ---- context entries ------------------------------------------------------------------------- */

jobq_slice jobq__context_find(const jobq__header *header, const char *key)
{
    for (size_t i = 0; i < header->context_count; i++)
        if (jobq__slice_equal(header->context[i].key, jobq__slice_text(key)))
            return header->context[i].value;
    return jobq__slice(NULL, 0);
}

/* Copies the context entries that are kept after the job is deleted, as in the history of completed
 * jobs, and returns their number. origin.h describes each key. */
size_t jobq__context_copy_kept(const jobq__header *header, jobq__pair out[JOBQ__KEPT_CONTEXT_MAX])
{
    static const char *const keys[JOBQ__KEPT_CONTEXT_MAX] = {
        JOBQ__CONTEXT_ORIGIN, JOBQ__CONTEXT_CHORD, JOBQ__CONTEXT_NO_RERUN, JOBQ__CONTEXT_RERUN_OF};
    size_t count = 0;

    for (size_t i = 0; i < JOBQ__KEPT_CONTEXT_MAX; i++) {
        const jobq_slice value = jobq__context_find(header, keys[i]);

        if (value.p)
            out[count++] = (jobq__pair){jobq__slice_text(keys[i]), value};
    }
    return count;
}

/* ---- the value of "$origin" ------------------------------------------------------------------ */

jobq_slice jobq__origin_id(jobq_slice origin)
{
    const char *space = origin.n > 0 ? memchr(origin.p, ' ', origin.n) : NULL;

    return space ? jobq__slice(origin.p, (size_t)(space - (const char *)origin.p)) : origin;
}

static void hash_argument(jobq_slice name, jobq_slice value, char out[HASH_DIGITS + 1])
{
    snprintf(out, HASH_DIGITS + 1, "%08" PRIx32 "%016" PRIx64, jobq__hash32(name.p, name.n),
             jobq__hash64(JOBQ__HASH64_START, value.p, value.n));
}

/* Returns the i-th hash, which is not terminated, or NULL. */
static const char *hash_at(jobq_slice origin, size_t i)
{
    const size_t offset = jobq__origin_id(origin).n + i * SPACE_AND_HASH + strlen(" ");

    return offset + HASH_DIGITS <= origin.n ? (const char *)origin.p + offset : NULL;
}

/* A callback for jobq__arguments_each: stops at the argument whose name matches the name part of a
 * HASH. `hash` is a `const char **`. */
static int has_name_of_hash(void *hash, jobq_slice name, jobq_slice value)
{
    char own[HASH_DIGITS + 1];

    hash_argument(name, value, own);
    return memcmp(own, *(const char **)hash, NAME_DIGITS) == 0;
}

/* Whether the job's own `arguments` include one with the name of the inherited `hash`. */
static bool is_overridden(const char *hash, jobq_slice arguments)
{
    return jobq__arguments_each(arguments, has_name_of_hash, &hash);
}

/* A callback for jobq__arguments_each: appends an argument's HASH to the buffer `out`. Only strings
 * and integers have a `value`. */
static int write_hash(void *out, jobq_slice name, jobq_slice value)
{
    char hash[HASH_DIGITS + 1];

    if (value.n > 0) {
        hash_argument(name, value, hash);
        jobq__buf_addf(out, " %s", hash);
    }
    return 0;
}

/* Appends the "$origin" for a job that derives from the job with this id, header and body. */
void jobq__origin_write(jobq__buf *out, jobq_slice id, const jobq__header *header, jobq_slice body)
{
    const jobq_slice inherited = jobq__context_find(header, JOBQ__CONTEXT_ORIGIN);
    const size_t max_size = out->n + id.n + (size_t)MAX_HASHES * SPACE_AND_HASH;
    jobq__buf arguments = {0};
    const char *hash;

    jobq__arguments_encode(header, body, &arguments);
    jobq__buf_add(out, id.p, id.n);
    jobq__arguments_each(jobq__slice(arguments.p, arguments.n), write_hash, out);
    for (size_t i = 0; (hash = hash_at(inherited, i)) != NULL && out->n < max_size; i++)
        if (!is_overridden(hash, jobq__slice(arguments.p, arguments.n)))
            jobq__buf_addf(out, " %.*s", HASH_DIGITS, hash);
    out->failed |= arguments.failed;
    jobq__buf_free(&arguments);
}

/* Whether a job with this "$origin" and with these `arguments` of its own inherits name=value. */
bool jobq__origin_has_argument(jobq_slice origin, jobq_slice arguments, jobq_slice name,
                               jobq_slice value)
{
    /* Without a name, any argument with this value matches, so the name's digits are skipped. */
    const size_t start = name.p ? 0 : NAME_DIGITS;
    char wanted[HASH_DIGITS + 1];
    const char *hash;

    hash_argument(name, value, wanted);
    for (size_t i = 0; (hash = hash_at(origin, i)) != NULL; i++)
        if (memcmp(hash + start, wanted + start, HASH_DIGITS - start) == 0 &&
            !is_overridden(hash, arguments))
            return true;
    return false;
}
