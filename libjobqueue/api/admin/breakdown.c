/* SPDX-License-Identifier: MIT
 *
 * Counts jobs by the values of their fields (see jobqueue/sys/breakdown.h), in a hash table.
 */
#include <jobqueue/sys/breakdown.h>

#include <stdlib.h>
#include <string.h>

#include "api/admin/fields.h"
#include "core/job/info.h"
#include "payload/arguments.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/hash.h"
#include "util/str.h"

enum { BUCKETS = 1 << 15, MAX_MESSAGE_BYTES = 120 };

typedef enum { STATE, QUEUE, NAME, ARG, TAG, GROUP, WORKER, ERROR, FIELDS } field;
static const char *const field_names[FIELDS] = {"state", "queue", "name",   "arg",
                                                "tag",   "group", "worker", "error"};

typedef struct entry {
    struct entry *next; /* in its bucket */
    field field;
    jobq_breakdown_value counts;
} entry;

typedef struct {
    jobq_breakdown result; /* first, so that a pointer to it is one to the table */
    jobq__arena arena;
    entry *buckets[BUCKETS];
    size_t entry_count;
    int64_t job_bytes; /* of the job that is being counted */
    bool is_out_of_memory;
} table;

/* ---- counting -------------------------------------------------------------------------------- */

static entry *add_entry(table *t, entry **bucket, field of, jobq_slice value)
{
    entry *added = jobq__arena_alloc(&t->arena, sizeof(*added));
    const char *copy = jobq__arena_copy(&t->arena, value.p, value.n);

    if (!added || !copy) {
        t->is_out_of_memory = true;
        return NULL;
    }
    *added = (entry){*bucket, of, {.field = field_names[of], .value = copy, .text = copy}};
    *bucket = added;
    t->entry_count++;
    return added;
}

/* Returns NULL if the value is empty or memory has run out. */
static entry *count_value(table *t, field of, jobq_slice value)
{
    entry **bucket, *e;

    if (value.n == 0)
        return NULL;
    bucket = &t->buckets[jobq__hash32(value.p, value.n) % BUCKETS];
    for (e = *bucket; e; e = e->next)
        if (e->field == of && jobq__slice_equal(jobq__slice_text(e->counts.value), value))
            break;
    if (!e && !(e = add_entry(t, bucket, of, value)))
        return NULL;
    e->counts.jobs++;
    e->counts.bytes += t->job_bytes;
    return e;
}

static entry *count_text(table *t, field of, const char *value)
{
    return count_value(t, of, jobq__slice_text(value));
}

/* No filter could select an empty value, or one that was cut. */
static int count_argument(void *t, jobq_slice name, jobq_slice value)
{
    char selector[2 * (JOBQ__ARGUMENT_MAX_BYTES + 1)];

    if (name.n == 0 || value.n == 0 || value.n > JOBQ__ARGUMENT_MAX_BYTES)
        return 0;
    jobq__format(selector, sizeof(selector), "%.*s=%.*s", (int)name.n, (const char *)name.p,
                 (int)value.n, (const char *)value.p);
    count_text(t, ARG, selector);
    return 0;
}

static void count_error(table *t, const jobq_info *job, bool hides_message)
{
    char key[JOBQ_FAILURE_KEY_SIZE];
    const char *class_name, *message;
    jobq__buf text = {0};
    entry *e;

    if (!jobq_info_error(job, &class_name, &message, NULL, NULL))
        return;
    jobq_info_failure_key(job, key);
    e = count_text(t, ERROR, key);
    if (!e || e->counts.jobs > 1)
        return;
    jobq__buf_adds(&text, class_name ? class_name : "");
    if (message && *message && !hides_message) {
        jobq__buf_adds(&text, text.n ? ": " : "");
        jobq__buf_add(&text, message,
                      jobq__utf8_truncate(message, strlen(message), MAX_MESSAGE_BYTES));
    }
    jobq__buf_addf(&text, " (%s)", jobq_display_name(job->record->name.p));
    e->counts.text = text.failed ? NULL : jobq__arena_copy(&t->arena, text.p, text.n);
    t->is_out_of_memory |= !e->counts.text;
    jobq__buf_free(&text);
}

static void count_job(table *t, const jobq_info *job, bool hide_payloads)
{
    const jobq_record *record = job->record;
    const bool is_cancelled = record->state == JOBQ_DEAD && record->reason == JOBQ_REASON_CANCELLED;
    const char *worker = jobq_info_text(job, JOBQ_INFO_WORKER, NULL);
    jobq_slice tag, arguments;

    t->job_bytes = (int64_t)(record->body.n + record->omitted_bytes);
    t->result.jobs++;
    t->result.bytes += t->job_bytes;
    count_text(t, STATE, is_cancelled ? "cancelled" : jobq_state_name(record->state));
    if (jobq_info_is_retrying(job))
        count_text(t, STATE, "retrying");
    count_value(t, QUEUE, record->queue);
    count_text(t, NAME, jobq_display_name(record->name.p));
    count_value(t, GROUP, job->group);
    for (size_t i = 0; (tag.p = jobq_info_tag(job, i, &tag.n)) != NULL; i++)
        count_value(t, TAG, tag);
    if (worker)
        count_value(t, WORKER, jobq__slice(worker, strcspn(worker, ":")));
    count_error(t, job, hide_payloads);
    if (!hide_payloads) {
        arguments.p = jobq_info_arguments(job, &arguments.n);
        jobq__arguments_each(arguments, count_argument, t);
    }
}

/* ---- the result ------------------------------------------------------------------------------ */

static int compare_entries(const void *left, const void *right)
{
    const entry *a = *(const entry *const *)left, *b = *(const entry *const *)right;

    if (a->field != b->field)
        return a->field < b->field ? -1 : 1;
    if (a->counts.jobs != b->counts.jobs)
        return a->counts.jobs > b->counts.jobs ? -1 : 1;
    return strcmp(a->counts.value, b->counts.value);
}

/* A few large payloads can fill a store, although their name is rare. */
static const entry *find_largest_name(const entry *const *entries, size_t count)
{
    const entry *largest = NULL;

    for (size_t i = 0; i < count; i++)
        if (entries[i]->field == NAME &&
            (!largest || entries[i]->counts.bytes > largest->counts.bytes))
            largest = entries[i];
    return largest;
}

/* Returns false if out of memory. */
static bool select_values(table *t, size_t max_values)
{
    const entry **entries = jobq__arena_alloc(&t->arena, (t->entry_count + 1) * sizeof(entry *));
    jobq_breakdown_value *values = NULL;
    size_t count = 0, ranks[FIELDS] = {0};
    const entry *largest;

    if (!entries)
        return false;
    for (size_t i = 0; i < BUCKETS; i++)
        for (const entry *e = t->buckets[i]; e; e = e->next)
            entries[count++] = e;
    qsort(entries, count, sizeof(entry *), compare_entries);
    largest = find_largest_name(entries, count);
    for (size_t i = 0; i < count; i++) {
        const entry *e = entries[i];

        if (++ranks[e->field] > max_values && e->field != STATE && e != largest)
            continue;
        if (!(values = jobq__arena_grow(&t->arena, values, t->result.count, sizeof(*values))))
            return false;
        values[t->result.count++] = e->counts;
    }
    t->result.values = values;
    return true;
}

jobq_breakdown *jobq_scan_breakdown(jobq_scan *scan, const jobq_breakdown_options *options)
{
    table *t = jobq__zalloc(sizeof(*t));
    const jobq_info *job;

    /* This reads one job more than it counts, with which the scan's cursor continues. */
    while (t && (job = jobq_scan_next(scan)) != NULL && t->result.jobs < options->max_jobs)
        count_job(t, job, options->hide_payloads);
    if (t && !t->is_out_of_memory && select_values(t, options->max_values))
        return &t->result;
    jobq_breakdown_free((jobq_breakdown *)t);
    jobq__error_nomem();
    return NULL;
}

void jobq_breakdown_free(jobq_breakdown *breakdown)
{
    table *t = (table *)breakdown;

    if (t)
        jobq__arena_free(&t->arena);
    jobq__free(t);
}

void jobq_breakdown_fields(const jobq_breakdown *breakdown, const jobq_field_visitor *visitor)
{
    jobq__emit_int(visitor, "jobs", breakdown->jobs);
    jobq__emit_int(visitor, "bytes", breakdown->bytes);
    jobq__emit_marker(visitor, "values", JOBQ_FIELD_LIST);
    for (size_t i = 0; i < breakdown->count; i++) {
        const jobq_breakdown_value *value = &breakdown->values[i];

        jobq__emit_map(visitor, NULL, JOBQ_RECORD_PLAIN);
        jobq__emit_string(visitor, "field", value->field);
        jobq__emit_string(visitor, "value", value->value);
        jobq__emit_string(visitor, "text", value->text);
        jobq__emit_int(visitor, "jobs", value->jobs);
        jobq__emit_int(visitor, "bytes", value->bytes);
        jobq__emit_marker(visitor, NULL, JOBQ_FIELD_MAP_END);
    }
    jobq__emit_marker(visitor, NULL, JOBQ_FIELD_LIST_END);
}
