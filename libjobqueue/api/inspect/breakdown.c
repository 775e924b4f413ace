/* SPDX-License-Identifier: MIT
 *
 * Counts the jobs of a scan by the values of their fields (jobqueue/sys/breakdown.h).
 *
 * Each pair of field and value, such as (tag, "user:42"), has an entry in a hash table. The result
 * has the most frequent values of each field.
 */
#include <jobqueue/sys/breakdown.h>

#include <stdlib.h>
#include <string.h>

#include "api/inspect/fields.h"
#include "core/record/info.h"
#include "payload/arguments.h"
#include "payload/mask.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/hash_table.h"
#include "util/str.h"

enum { MAX_MESSAGE_BYTES = 120 };

typedef enum { STATE, QUEUE, NAME, ARG, TAG, GROUP, WORKER, ERROR, FIELDS } field;
static const char *const field_names[FIELDS] = {"state", "queue", "name",   "arg",
                                                "tag",   "group", "worker", "error"};

typedef struct {
    jobq_slice key;
    field field;
    jobq_breakdown_value row;
} count_entry;

typedef struct {
    jobq_breakdown result; /* first, so that a pointer to it is one to the table */
    jobq__arena arena;
    jobq__hash_table entries[FIELDS];
    size_t entry_count;
    int64_t job_bytes; /* of the job that is being counted */
    bool is_out_of_memory;
} count_table;

/* ---- counting -------------------------------------------------------------------------------- */

/* Counts the current job under this field and value. Returns their entry, or NULL if the value is
 * empty or memory has run out. */
static count_entry *count_value(count_table *table, field which, jobq_slice value)
{
    count_entry *entry;

    if (value.n == 0)
        return NULL;
    entry =
        jobq__hash_table_find_or_add(&table->entries[which], &table->arena, value, sizeof(*entry));
    if (!entry) {
        table->is_out_of_memory = true;
        return NULL;
    }
    if (entry->row.jobs == 0) {
        entry->field = which;
        entry->row.field = field_names[which];
        entry->row.value = entry->row.text = entry->key.p;
        table->entry_count++;
    }
    entry->row.jobs++;
    entry->row.bytes += table->job_bytes;
    return entry;
}

static count_entry *count_text(count_table *table, field which, const char *value)
{
    return count_value(table, which, jobq__slice_text(value));
}

/* Counts a string or integer argument as "NAME=VALUE". Users turn these values into filters, so it
 * leaves out those that a filter does not accept: empty, overlong and masked ones. */
static bool count_argument(void *table, const jobq__argument *argument)
{
    const jobq_token *token = &argument->value->token;
    const jobq_slice name = argument->name;
    jobq_slice value = {0};
    char digits[JOBQ__INTEGER_TEXT_SIZE];
    char pair[JOBQ__ARGUMENT_MAX_BYTES + sizeof("=") + JOBQ__ARGUMENT_MAX_BYTES];

    if (jobq__token_is_mask(token))
        return true;
    if (token->kind == JOBQ_STR)
        value = jobq__slice(token->as.text.p, token->as.text.n);
    else if (token->kind == JOBQ_INT || token->kind == JOBQ_UINT)
        value = jobq__token_format_integer(token, digits);
    if (name.n == 0 || value.n == 0 || value.n > JOBQ__ARGUMENT_MAX_BYTES)
        return true;
    jobq__format(pair, sizeof(pair), "%.*s=%.*s", (int)name.n, (const char *)name.p, (int)value.n,
                 (const char *)value.p);
    count_text(table, ARG, pair);
    return true;
}

/* Counts the job's last error under its failure key. The first job with that key provides the text
 * to display: "Class: message (job name)". */
static void count_error(count_table *table, const jobq_info *job, bool hides_message)
{
    char key[JOBQ_FAILURE_KEY_SIZE];
    const char *class_name, *message;
    jobq__buf text = {0};
    count_entry *entry;

    if (!jobq_info_error(job, &class_name, &message, NULL, NULL))
        return;
    jobq_info_failure_key(job, key);
    entry = count_text(table, ERROR, key);
    if (!entry || entry->row.jobs > 1)
        return;

    jobq__buf_adds(&text, class_name ? class_name : "");
    if (message && *message && !hides_message) {
        jobq__buf_adds(&text, text.n ? ": " : "");
        jobq__buf_add(&text, message,
                      jobq__utf8_truncate(message, strlen(message), MAX_MESSAGE_BYTES));
    }
    jobq__buf_addf(&text, " (%s)", jobq_display_name(job->record->name.p));
    entry->row.text = text.failed ? NULL : jobq__arena_copy(&table->arena, text.p, text.n);
    table->is_out_of_memory |= !entry->row.text;
    jobq__buf_free(&text);
}

static void count_job(count_table *table, const jobq_info *job, bool hide_payloads)
{
    const jobq_record *record = job->record;
    const bool is_cancelled = record->state == JOBQ_DEAD && record->reason == JOBQ_REASON_CANCELLED;
    const char *worker = jobq_info_text(job, JOBQ_INFO_WORKER, NULL);
    jobq_slice tag, arguments;

    table->job_bytes = (int64_t)(record->body.n + record->omitted_bytes);
    table->result.jobs++;
    table->result.bytes += table->job_bytes;
    count_text(table, STATE, is_cancelled ? "cancelled" : jobq_state_name(record->state));
    if (jobq_info_is_retrying(job))
        count_text(table, STATE, "retrying");
    count_value(table, QUEUE, record->queue);
    count_text(table, NAME, jobq_display_name(record->name.p));
    count_value(table, GROUP, job->group);
    for (size_t i = 0; (tag.p = jobq_info_tag(job, i, &tag.n)) != NULL; i++)
        count_value(table, TAG, tag);
    if (worker) /* its id is HOST:PID:RANDOM, and jobs are counted by host */
        count_value(table, WORKER, jobq__slice(worker, strcspn(worker, ":")));
    count_error(table, job, hide_payloads);
    if (!hide_payloads) {
        static const jobq__header plain = {.format = JOBQ_FORMAT_MSGPACK};

        arguments.p = jobq_info_arguments(job, &arguments.n);
        jobq__arguments_visit(&plain, arguments, count_argument, table);
    }
}

/* ---- the result ------------------------------------------------------------------------------ */

static int compare_entries(const void *left, const void *right)
{
    const count_entry *a = *(const count_entry *const *)left,
                      *b = *(const count_entry *const *)right;

    if (a->field != b->field)
        return a->field < b->field ? -1 : 1;
    if (a->row.jobs != b->row.jobs)
        return a->row.jobs > b->row.jobs ? -1 : 1;
    return strcmp(a->row.value, b->row.value);
}

/* Returns the job name whose payloads take the most space, or NULL. It is always shown, because a
 * few large payloads can fill a store although their name is rare. */
static const count_entry *find_name_with_most_bytes(const count_entry *const *entries, size_t count)
{
    const count_entry *largest = NULL;

    for (size_t i = 0; i < count; i++)
        if (entries[i]->field == NAME && (!largest || entries[i]->row.bytes > largest->row.bytes))
            largest = entries[i];
    return largest;
}

/* Returns false if out of memory. */
static bool select_values(count_table *table, size_t max_values)
{
    const count_entry **entries =
        jobq__arena_alloc(&table->arena, table->entry_count * sizeof(count_entry *));
    jobq_breakdown_value *values = NULL;
    size_t count = 0, values_seen[FIELDS] = {0};
    const count_entry *largest;

    if (!entries)
        return false;
    for (field which = 0; which < FIELDS; which++)
        for (size_t i = 0; i < table->entries[which].capacity; i++)
            if (table->entries[which].slots[i])
                entries[count++] = table->entries[which].slots[i];
    qsort(entries, count, sizeof(count_entry *), compare_entries);

    largest = find_name_with_most_bytes(entries, count);
    for (size_t i = 0; i < count; i++) {
        const count_entry *entry = entries[i];
        const bool is_always_shown = entry->field == STATE || entry == largest;

        values_seen[entry->field]++;
        if (values_seen[entry->field] > max_values && !is_always_shown)
            continue;
        values = jobq__arena_grow(&table->arena, values, table->result.count, sizeof(*values));
        if (!values)
            return false;
        values[table->result.count++] = entry->row;
    }
    table->result.values = values;
    return true;
}

jobq_breakdown *jobq_scan_breakdown(jobq_scan *scan, const jobq_breakdown_options *options)
{
    count_table *table = jobq__zalloc(sizeof(*table));
    const jobq_info *job;

    if (!table) {
        jobq__error_nomem();
        return NULL;
    }

    /* The limit is tested after fetching a job on purpose. A later scan resumes at the job that was
     * fetched last, so that job must not have been counted. */
    while ((job = jobq_scan_next(scan)) != NULL && table->result.jobs < options->max_jobs)
        count_job(table, job, options->hide_payloads);
    if (!table->is_out_of_memory && select_values(table, options->max_values))
        return &table->result;
    jobq_breakdown_free(&table->result);
    jobq__error_nomem();
    return NULL;
}

void jobq_breakdown_free(jobq_breakdown *breakdown)
{
    count_table *table = (count_table *)breakdown;

    if (table)
        jobq__arena_free(&table->arena);
    jobq__free(table);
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
