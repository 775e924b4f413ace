/* SPDX-License-Identifier: MIT
 *
 * Implements jobq_queue_edit_limit. The stored limit is read and replaced in one transaction, so a
 * concurrent change of its other options is not lost.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/rules.h>
#include <string.h>

#include "api/limits/set.h"
#include "config/settings.h"
#include "core/control/attribution.h"
#include "core/queue.h"
#include "util/error.h"
#include "util/str.h"

#define UNSETTABLE "concurrency, rate, quota, per, weight, ordered, note"

typedef struct {
    jobq_selector jobs;
    const jobq_limit_edit *edit;
    jobq__rule_change change;
} limit_editor;

static int check_unset(const char *list)
{
    while (list && *list) {
        const size_t n = strcspn(list, ",");

        if (!jobq__str_list_contains(UNSETTABLE, list, n))
            return jobq__error_invalid("unset", "unset takes any of " UNSETTABLE ", got \"%.*s\"",
                                       (int)jobq__min((int64_t)n, 64), list);
        list += list[n] ? n + 1 : n;
    }
    return 0;
}

static bool keeps(const jobq_limit_edit *edit, const char *option)
{
    return !edit->unset || !jobq__str_list_contains(edit->unset, option, strlen(option));
}

static int copy_kept_options(const jobq__rule *stored, const jobq_limit_edit *edit, jobq_conf *out)
{
    const struct {
        const char *name;
        int64_t value;
    } numbers[] = {{"concurrency", stored->concurrency},
                   {"rate", stored->rate},
                   {"quota", stored->quota},
                   {"weight", stored->weight}};
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < JOBQ_ARRAY_LENGTH(numbers); i++)
        if (numbers[i].value && keeps(edit, numbers[i].name))
            rc = jobq_conf_set_int(out, numbers[i].name, numbers[i].value);
    if (rc == 0 && stored->ordered != JOBQ__ORDERED_UNSET && keeps(edit, "ordered"))
        rc = jobq_conf_set_bool(out, "ordered", stored->ordered == JOBQ__ORDERED_YES);
    return rc;
}

/* The period goes with the last rate or quota, as a limit cannot have it alone. */
static int keep_period(const jobq__rule *stored, const jobq_limit_edit *edit, jobq_conf *options)
{
    const int64_t per_ms =
        stored->per_ms && keeps(edit, "per") ? stored->per_ms : edit->default_per_ms;
    const bool needs_period = options->s.rate || options->s.quota;

    if (!needs_period || !per_ms || jobq__conf_is_set(options, per_ms))
        return 0;
    return jobq_conf_set_double(options, "per", (double)per_ms / 1000);
}

/* The change's condition. It completes the change from the stored limit. */
static bool merge_with_stored(jobq__txn *txn, void *user_data)
{
    limit_editor *editor = user_data;
    const jobq_limit_edit *edit = editor->edit;
    const jobq__rule stored = jobq__limit_load(txn, &editor->change);
    jobq_conf *options = jobq_conf_new(JOBQ_SCOPE_LIMIT, JOBQ_STYLE_SNAKE);
    jobq_attribution attribution = edit->attribution;
    jobq__rule_change merged;
    int rc = options ? txn->error : jobq__error_nomem();

    if (!attribution.note && keeps(edit, "note"))
        attribution.note = jobq__attribution_decode(stored.attribution).note;
    rc = rc < 0 ? rc : copy_kept_options(&stored, edit, options);
    rc = rc < 0 ? rc : jobq_conf_merge(options, edit->options);
    rc = rc < 0 ? rc : keep_period(&stored, edit, options);
    if (rc == 0)
        rc = jobq__limit_parse(txn->queue.p, txn->queue.n, editor->jobs, options, attribution,
                               &merged);
    jobq_conf_free(options);
    jobq__txn_fail(txn, rc);
    if (rc != 0)
        return false;
    editor->change.item.rule = merged.item.rule;
    editor->change.attribution = attribution;
    return true;
}

int jobq_queue_edit_limit(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                          const jobq_limit_edit *edit)
{
    limit_editor editor = {.jobs = jobs, .edit = edit};

    editor.change = (jobq__rule_change){
        .removes_old_note = true, .condition = merge_with_stored, .condition_data = &editor};
    if (jobq__rule_parse_subject(name, n, jobs, &editor.change) < 0 || check_unset(edit->unset) < 0)
        return JOBQ_EINVAL;
    return jobq__count_if_failed(
        queue, jobq__rule_change_apply(queue->store, jobq__slice(name, n), &editor.change));
}
