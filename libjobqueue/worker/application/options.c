/* SPDX-License-Identifier: MIT */
#include "worker/application/options.h"

#include <string.h>

#include "config/settings.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/application/worker_state.h"

static int check_weights(const jobq_conf *conf, size_t queue_count)
{
    const size_t count = conf->s.weights.count;
    char option[JOBQ__OPTION_NAME_SIZE];

    if (count == 0 || count == queue_count)
        return 0;
    return jobq__error_invalid(
        "weights",
        "%s has %zu value%s, but the worker serves %zu queue%s: give one weight per queue",
        jobq__conf_format_merged_name(conf, "weights", option, sizeof(option)), count,
        jobq__plural((int64_t)count), queue_count, jobq__plural((int64_t)queue_count));
}

static int check_max_processes(const jobq_conf *conf)
{
    const long long min = conf->s.processes, max = conf->s.max_processes;
    char min_name[JOBQ__OPTION_NAME_SIZE], max_name[JOBQ__OPTION_NAME_SIZE];

    if (max == 0 || (min >= 1 && min <= max))
        return 0;
    return jobq__error_invalid(
        "max_processes", "%s is %lld, so %s must be from 1 to %lld, but it is %lld",
        jobq__conf_format_merged_name(conf, "max_processes", max_name, sizeof(max_name)), max,
        jobq__conf_format_merged_name(conf, "processes", min_name, sizeof(min_name)), max, min);
}

int jobq__worker_check_options(const jobq_conf *conf, size_t queue_count)
{
    const int rc = check_weights(conf, queue_count);

    return rc < 0 ? rc : check_max_processes(conf);
}

bool jobq__worker_forces_stop(const jobq_worker *worker)
{
    return !worker->has_own_forced_stop && !worker->run_conf->s.forward_signals;
}
