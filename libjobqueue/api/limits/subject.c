/* SPDX-License-Identifier: MIT */
#include "api/limits/subject.h"

#include <string.h>

#include "config/clean.h"
#include "core/queue.h"
#include "payload/arguments.h"
#include "util/error.h"
#include "util/str.h"

static bool is_prefix(jobq_slice group)
{
    return group.n > 0 && ((const char *)group.p)[group.n - 1] == '*';
}

static int check_group(jobq_slice group)
{
    const size_t name_size = is_prefix(group) ? group.n - 1 : group.n;
    const bool is_all_groups = is_prefix(group) && name_size == 0;
    char printable[JOBQ_GROUP_MAX + 16];

    if (!group.p || is_all_groups || jobq__check_group(group.p, name_size) == 0)
        return 0;
    jobq__str_one_line(printable, sizeof(printable), group.p, group.n);
    return jobq__error_invalid("group",
                               "group must be a name (" JOBQ__GROUP_FORMAT
                               ") or a prefix followed by *, got \"%s\"",
                               printable);
}

static jobq__rule_kind kind_of(jobq_selector jobs)
{
    if (jobs.name)
        return JOBQ__BY_NAME;
    if (jobs.tag)
        return JOBQ__BY_TAG;
    return jobs.arg ? JOBQ__BY_ARGUMENT : JOBQ__BY_GROUP;
}

const char *jobq__subject_text(jobq_selector jobs)
{
    if (jobs.name)
        return jobq_display_name(jobs.name);
    if (jobs.tag)
        return jobs.tag;
    return jobs.arg ? jobs.arg : jobs.group;
}

int jobq__subject_parse(const char *queue, size_t n, jobq_selector jobs, jobq__rule_change *change)
{
    jobq__shared_rule *out = &change->item;

    jobq__error_clear();
    if (!queue)
        return jobq__error_invalid("queue", "a group, job name, tag or argument requires a queue");
    if (jobq__check_queue(queue, n) < 0 || check_group(jobq__slice_text(jobs.group)) < 0 ||
        (jobs.name && jobq__check_name(jobs.name, strlen(jobs.name)) < 0) ||
        (jobs.arg && jobq__check_argument_selector(jobs.arg) < 0))
        return JOBQ_EINVAL;
    if (!!jobs.group + !!jobs.name + !!jobs.tag + !!jobs.arg > 1)
        return jobq__error_invalid("group",
                                   "select either a group, a job name, a tag or an argument");

    out->kind = kind_of(jobs);
    out->subject = jobq__slice_text(jobq__subject_text(jobs));
    if (jobs.tag) {
        out->subject = jobq__clean_tag(out->subject, change->cleaned_tag);
        if (out->subject.n == 0)
            return jobq__error_invalid("tag", "tag must not be empty");
    }
    if (jobs.group && is_prefix(out->subject)) {
        out->kind = JOBQ__BY_PREFIX;
        out->subject.n--; /* a prefix is stored without its "*" */
    }
    return 0;
}
