/* SPDX-License-Identifier: MIT */
#include "worker/ipc/control_block.h"

#include <jobqueue/sys/worker.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "util/str.h"

bool jobq__control_block_stop(jobq__control_block *control_block, uint32_t level, uint32_t reason,
                              int64_t number)
{
    uint32_t none = JOBQ__STOP_NONE, current = atomic_load(&control_block->stop);

    /* An explicit request is noted even if another reason came first. For example, a SIGTERM during
     * a restart means that no new worker is to take over. */
    if (reason == JOBQ__STOP_SIGNAL || reason == JOBQ__STOP_COMMAND)
        atomic_store(&control_block->stop_requested, 1);
    if (reason != JOBQ__STOP_NONE &&
        atomic_compare_exchange_strong(&control_block->stop_reason, &none, reason))
        atomic_store(&control_block->stop_number, number);
    while (current < level)
        if (atomic_compare_exchange_weak(&control_block->stop, &current, level))
            return true;
    return false;
}

bool jobq__control_block_stop_by_signal(jobq__control_block *control_block, int signal_number,
                                        bool may_force)
{
    uint32_t earlier = 0, level = JOBQ__SHUTDOWN_DRAIN;

    for (size_t i = 0; i < JOBQ__STOP_SIGNAL_LIMIT; i++)
        earlier += atomic_load(&control_block->stop_signals[i]);
    atomic_fetch_add(&control_block->stop_signals[signal_number], 1);
    if (may_force && earlier && (signal_number == SIGTERM || signal_number == SIGINT)) {
        atomic_store(&control_block->forced_by_signal, 1);
        level = JOBQ__SHUTDOWN_HARD;
    }
    jobq__control_block_stop(control_block, level, JOBQ__STOP_SIGNAL, /* number */ 0);
    return earlier == 0;
}

bool jobq__control_block_set_paused(jobq__control_block *control_block, uint32_t cause, bool paused)
{
    jobq__atomic_u32 *causes = &control_block->paused;
    const uint32_t before =
        paused ? atomic_fetch_or(causes, cause) : atomic_fetch_and(causes, ~cause);

    return ((before & cause) != 0) != paused;
}

void jobq__control_block_begin_recycle(jobq__control_block *control_block)
{
    atomic_store(&control_block->should_recycle, 1);
    atomic_fetch_or(&control_block->paused, JOBQ__PAUSED_FOR_RECYCLE);
}

void jobq__control_block_set_interrupted(jobq__control_block *control_block)
{
    /* The exit code is that of Ctrl-C if a second signal forced the stop and one of the signals was
     * SIGINT. It need not be the second, because pending signals arrive in no particular order. */
    const bool forced_by_ctrl_c = atomic_load(&control_block->stop_signals[SIGINT]) &&
                                  atomic_load(&control_block->forced_by_signal);

    jobq__control_block_set_exit_code(control_block,
                                      forced_by_ctrl_c ? JOBQ_EXIT_SIGINT : JOBQ_EXIT_INTERRUPTED);
}

void jobq__control_block_set_exit_code(jobq__control_block *control_block, int32_t code)
{
    int32_t none = 0;

    atomic_compare_exchange_strong(&control_block->exit_code, &none, code);
}

#define STOP_FORMAT(name, format) format,
static const char *const stop_formats[] = {JOBQ__STOP_LIST(STOP_FORMAT)};

/* Fills in the format of the stop reason: "ran %lld job%s" becomes "ran 12 jobs". Both placeholders
 * are optional. They are replaced by hand, so that snprintf gets only literal formats. */
void jobq__control_block_describe_stop(const jobq__control_block *control_block, uint32_t reason,
                                       char *out, size_t size)
{
    const char *format = stop_formats[reason < JOBQ__STOPS ? reason : JOBQ__STOP_NONE];
    const int64_t number = atomic_load(&control_block->stop_number);
    const char *detail = reason == JOBQ__STOP_EMPTY ? control_block->stop_detail : "";
    const char *number_at = strstr(format, "%lld");
    const char *unit, *plural_at;
    int prefix_length;

    if (!number_at) {
        snprintf(out, size, "%s%s", format, detail);
        return;
    }

    /* In the example, the prefix is "ran ", and the unit is " job". */
    prefix_length = (int)(number_at - format);
    unit = number_at + strlen("%lld");
    plural_at = strstr(unit, "%s");
    if (plural_at)
        snprintf(out, size, "%.*s%lld%.*s%s%s", prefix_length, format, (long long)number,
                 (int)(plural_at - unit), unit, jobq__plural(number), plural_at + strlen("%s"));
    else
        snprintf(out, size, "%.*s%lld%s", prefix_length, format, (long long)number, unit);
}

void jobq__control_block_stop_message(const jobq__control_block *control_block, char *out,
                                      size_t size)
{
    jobq__control_block_describe_stop(control_block, atomic_load(&control_block->stop_reason), out,
                                      size);
}
