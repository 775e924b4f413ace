/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/describe_input.h"

#include <jobqueue/flow.h>

#include "config/validate.h"
#include "driver/common/lane.h"
#include "util/str.h"

/* The three parts of a text such as `a timer of schedule "report"`. */
typedef struct {
    const char *input_kind, *subject_kind;
    jobq_slice name;
} input_description;

/* Returns the first text in `bytes` that looks like a flow id, or a NULL slice. It searches instead
 * of decoding, because the input may be damaged. */
static jobq_slice find_flow_id(jobq_slice bytes)
{
    const size_t n = JOBQ_FLOW_ID_SIZE - 1;

    for (size_t i = 0; i + n <= bytes.n; i++)
        if (jobq_id_is_flow((const char *)bytes.p + i, n))
            return jobq__slice((const char *)bytes.p + i, n);
    return jobq__slice(NULL, 0);
}

static input_description describe_timer(jobq_kv stored)
{
    jobq__timer timer;

    jobq__timer_decode(stored, &timer);
    if (timer.owner == JOBQ__OWNER_SCHEDULES)
        return (input_description){"a timer", "schedule", jobq__lane_group(timer.subject)};
    if (timer.owner == JOBQ__OWNER_LIMITS)
        return (input_description){"a timer", "group", jobq__lane_group(timer.subject)};
    return (input_description){"a timer", "flow", find_flow_id(timer.subject)};
}

static input_description describe_journal_entry(const jobq_journal_entry *entry)
{
    const bool is_message = entry->kind == JOBQ_JOURNAL_MESSAGE;
    const char *input_kind = is_message ? "a message" : "a journal entry";
    const jobq_slice flow_id = find_flow_id(is_message ? entry->data : entry->header);

    if (flow_id.p)
        return (input_description){input_kind, "flow", flow_id};
    if (entry->id.p)
        return (input_description){input_kind, "job", entry->id};
    return (input_description){input_kind, "group", jobq__lane_group(entry->group)};
}

void jobq__input_describe(const jobq__input *input, char out[JOBQ__INPUT_TEXT_SIZE])
{
    enum { LABELS_SIZE = 50 }; /* the text around the name */
    const input_description parts =
        input->timer.key.p ? describe_timer(input->timer) : describe_journal_entry(&input->entry);
    char printable[JOBQ__INPUT_TEXT_SIZE - LABELS_SIZE];

    /* A name that is empty or internal would tell the user nothing. */
    if (!jobq__group_is_user_defined(parts.name)) {
        jobq__format(out, JOBQ__INPUT_TEXT_SIZE, "%s", parts.input_kind);
        return;
    }
    jobq__str_one_line(printable, sizeof(printable), parts.name.p, parts.name.n);
    jobq__format(out, JOBQ__INPUT_TEXT_SIZE, "%s of %s \"%s\"", parts.input_kind,
                 parts.subject_kind, printable);
}
