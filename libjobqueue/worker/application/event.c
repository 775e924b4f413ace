/* SPDX-License-Identifier: MIT
 *
 * An event's field is encoded as a NUL-terminated key, a NUL-terminated string (empty for a number)
 * and a native double.
 */
#include "worker/application/event.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "util/error.h"
#include "util/str.h"

/* ---- names ----------------------------------------------------------------------------------- */

static const char *const names[] = {
    /* Of a Worker */
    "worker.starting",
    "worker.stopping",
    "child.started",
    "child.stopping",
    "looping",
    "idle",
    "job.processing",
    "job.processed",
    "job.released",
    "job.suspended",
    "job.exception",
    "job.retrying",
    "job.timed_out",
    "job.crashed",
    "job.lease_lost",
    "job.failed",
    "store.error",
    "store.recovered",
    "queue.paused",
    "queue.resumed",
    "queue.long_wait",
    "worker.scaled",
    /* The only event of a Queue, which must be last */
    "job.pushed",
};
_Static_assert(JOBQ_ARRAY_LENGTH(names) <= 32, "listened_events has a bit for each event");

const char *jobq_event_list(size_t i)
{
    return i < JOBQ_ARRAY_LENGTH(names) ? names[i] : NULL;
}

/* Returns the i-th event of a Queue or Worker, as *of_queue (a bool) selects, or NULL after the
 * last. */
static const char *event_name_at(void *of_queue, size_t i)
{
    const size_t worker_events = JOBQ_ARRAY_LENGTH(names) - 1;

    if (*(bool *)of_queue)
        return jobq_event_list(worker_events + i);
    return i < worker_events ? names[i] : NULL;
}

static bool is_event(const char *name, bool of_queue)
{
    for (size_t i = 0; event_name_at(&of_queue, i); i++)
        if (strcmp(event_name_at(&of_queue, i), name) == 0)
            return true;
    return false;
}

int jobq_event_check(const char *name, bool of_queue)
{
    const char *owner = of_queue ? "Queue" : "Worker", *similar;
    char allowed[512];

    jobq__error_clear();
    if (is_event(name, of_queue))
        return 0;
    if (is_event(name, !of_queue))
        return jobq__error_invalid(name, "\"%s\" is an event of a %s, not of a %s", name,
                                   of_queue ? "Worker" : "Queue", owner);
    similar = jobq__str_nearest(name, event_name_at, &of_queue);
    if (similar)
        return jobq__error_invalid(name, "unknown event \"%.64s\", did you mean \"%s\"?", name,
                                   similar);
    jobq__str_list(allowed, sizeof(allowed), event_name_at, &of_queue);
    return jobq__error_invalid(name, "unknown event \"%.64s\"; a %s has %s", name, owner, allowed);
}

/* ---- accessors for listeners ----------------------------------------------------------------- */

const char *jobq_event_name(const jobq_event *event)
{
    return event ? event->name : "";
}

jobq_job *jobq_event_job(const jobq_event *event)
{
    return event ? event->job : NULL;
}

const char *jobq_event_queue(const jobq_event *event, size_t *n_out)
{
    const bool none = !event || event->queue.n == 0;

    if (n_out)
        *n_out = none ? 0 : event->queue.n;
    return none ? NULL : event->queue.p;
}

const jobq_event_field *jobq_event_data(const jobq_event *event, size_t i)
{
    return event && i < event->data_count ? &event->data[i] : NULL;
}

/* ---- writing --------------------------------------------------------------------------------- */

enum { FIELD_TEXT_MAX = 1024 };

static void add_field(jobq__buf *out, const char *key, const char *text, double number)
{
    jobq__buf_add(out, key, strlen(key) + 1);
    jobq__buf_add(out, text, strlen(text) + 1);
    jobq__buf_add(out, &number, sizeof(number));
}

static void add_number(jobq__buf *out, const char *key, double number)
{
    add_field(out, key, "", number);
}

/* Adds a string, truncated and on one line. An empty one is omitted, as it would mean a number. */
static void add_text(jobq__buf *out, const char *key, jobq_slice value)
{
    char text[FIELD_TEXT_MAX + 1];
    size_t n = value.p ? jobq__utf8_truncate(value.p, value.n, FIELD_TEXT_MAX) : 0;

    if (n == 0)
        return;
    jobq__str_one_line(text, sizeof(text), value.p, n);
    add_field(out, key, text, 0);
}

void jobq__event_write_data(jobq__buf *out, const jobq_event_field *data, size_t n)
{
    jobq__buf_reset(out);
    for (size_t i = 0; i < n; i++) {
        if (data[i].text)
            add_text(out, data[i].key, jobq__slice_text(data[i].text));
        else
            add_number(out, data[i].key, data[i].number);
    }
}

void jobq__event_write_attempt(jobq__buf *out, const jobq__delivery *delivery, jobq_outcome outcome,
                               const jobq__disposition *disposition, int64_t duration_ms,
                               const jobq__job_error *job_error)
{
    jobq__buf_reset(out);
    add_number(out, "attempt",
               (double)(delivery->counters.failures + delivery->counters.crashes + 1));
    add_text(out, "outcome", jobq__slice_text(jobq_outcome_display_name(outcome)));
    if (disposition && disposition->op == JOBQ_OP_RETRY)
        add_number(out, "delay", (double)disposition->delay_ms / 1000);
    if (disposition && disposition->op == JOBQ_OP_DEAD)
        add_text(out, "reason", jobq__slice_text(jobq__reason_name(disposition->reason)));
    if (duration_ms >= 0)
        add_number(out, "duration", (double)duration_ms / 1000);
    if (job_error) {
        add_text(out, "class", job_error->class_name);
        add_text(out, "message", job_error->message);
    }
    /* An error without an exception class, such as a crash or a kill, also reports its trace. */
    if (job_error && !job_error->class_name.p && job_error->trace.p) {
        add_text(out, "location", job_error->where);
        add_field(out, "trace", job_error->trace.p, 0); /* in full, with its line breaks */
    }
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Consumes a NUL-terminated string. Returns NULL if the terminator is missing. */
static const char *next_text(const char **p, const char *end)
{
    const char *text = *p, *stop = memchr(text, '\0', (size_t)(end - text));

    if (stop)
        *p = stop + 1;
    return stop ? text : NULL;
}

static bool read_field(jobq_event *event, const char **p, const char *end)
{
    const char *key = next_text(p, end), *text = key ? next_text(p, end) : NULL;
    size_t i = event->data_count;

    if (!text || (size_t)(end - *p) < sizeof(double) || i >= JOBQ_ARRAY_LENGTH(event->data))
        return false;
    event->data[i].key = key;
    event->data[i].text = *text ? text : NULL;
    memcpy(&event->data[i].number, *p, sizeof(double));
    *p += sizeof(double);
    event->data_count++;
    return true;
}

bool jobq__event_read(jobq_event *event, const char *name, size_t name_n, const void *data,
                      size_t data_n)
{
    const char *p, *end;

    jobq__arena_reset(&event->arena);
    event->data_count = 0;
    event->name = jobq__arena_copy(&event->arena, name, name_n);
    p = jobq__arena_copy(&event->arena, data, data_n);
    if (!event->name || !p)
        return false;
    for (end = p + data_n; p < end;)
        if (!read_field(event, &p, end))
            return false;
    return true;
}
