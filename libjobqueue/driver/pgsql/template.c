/* SPDX-License-Identifier: MIT
 *
 * Replaces the markers in the driver's SQL files. `@.name` becomes the qualified name of one of the
 * store's objects: "schema".jobqueue_name. {SCHEMA} becomes the quoted name of the schema, and
 * {CHANNEL} the store's notification channel. Constants are replaced earlier, by embed-sql.sh.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"

static bool starts_with(const char *sql, const char *name)
{
    return strncmp(sql, name, strlen(name)) == 0;
}

/* Appends the value of the placeholder at `sql`, or else one character. Returns the bytes read. */
static size_t expand_one(const pgsql_store *store, const char *sql, jobq__buf *out)
{
    const struct {
        const char *name, *value;
    } strings[] = {
        {"{SCHEMA}", store->schema},
        {"{CHANNEL}", store->channel},
    };

    if (starts_with(sql, "@.")) {
        jobq__buf_addf(out, "%s.jobqueue_", store->schema);
        return strlen("@.");
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        if (starts_with(sql, strings[i].name)) {
            jobq__buf_adds(out, strings[i].value);
            return strlen(strings[i].name);
        }
    }
    jobq__buf_addc(out, *sql);
    return 1;
}

char *jobq__pgsql_expand(const pgsql_store *store, const char *sql)
{
    jobq__buf expanded = {0};
    char *copy;

    while (*sql) {
        const size_t literal = strcspn(sql, "@{");

        jobq__buf_add(&expanded, sql, literal);
        sql += literal;
        if (*sql)
            sql += expand_one(store, sql, &expanded);
    }
    jobq__buf_addc(&expanded, '\0');
    copy = expanded.failed ? NULL : jobq__memdup(expanded.p, expanded.n);
    jobq__buf_free(&expanded);
    if (!copy)
        jobq__error_nomem();
    return copy;
}
