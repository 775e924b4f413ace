/* SPDX-License-Identifier: MIT
 *
 * Creates, resets and merges option sets.
 */
#include <jobqueue/sys/binding.h>
#include <pthread.h>
#include <string.h>

#include "config/conf_table.h"
#include "util/alloc.h"
#include "util/error.h"

static bool owns_strings(const jobq__option *option)
{
    return option->type == JOBQ__TYPE_TEXT || option->type == JOBQ__TYPE_KEYWORD ||
           option->type == JOBQ__TYPE_NAMES;
}

static jobq__settings defaults;
static pthread_once_t defaults_once = PTHREAD_ONCE_INIT;

/* Fills `defaults` from the table. String options stay NULL, so the result can be copied without
 * allocating. The code that uses such an option applies its default. */
static void parse_defaults(void)
{
    for (size_t i = 0; i < jobq__option_count; i++) {
        const jobq__option *option = &jobq__options[i];

        if (option->default_value && !owns_strings(option))
            jobq__option_parse(option, &defaults, NULL, option->default_value,
                               strlen(option->default_value));
    }
}

void jobq__settings_default(jobq__settings *s)
{
    pthread_once(&defaults_once, parse_defaults);
    *s = defaults;
}

jobq_conf *jobq_conf_new(int scope, int style)
{
    jobq_conf *conf;

    jobq__error_clear();
    conf = jobq__zalloc(sizeof(*conf));
    if (!conf) {
        jobq__error_nomem();
        return NULL;
    }
    conf->scope = scope;
    conf->style = conf->merged_style = style;
    jobq__settings_default(&conf->s);
    return conf;
}

void jobq_conf_free(jobq_conf *conf)
{
    if (!conf)
        return;
    jobq__arena_free(&conf->strings);
    jobq__free(conf);
}

void jobq_conf_set_style(jobq_conf *conf, int style)
{
    if (conf->style != style)
        conf->cached_option = NULL; /* the name that was looked up last may now be misspelled */
    conf->style = conf->merged_style = style;
}

static void unset_option(jobq_conf *conf, const jobq__option *option)
{
    conf->is_set[option->offset] = 0;
    jobq__option_restore(option, &conf->s, &defaults);
}

/* This runs for every push, so it restores only the options that were set. */
void jobq_conf_reset(jobq_conf *conf)
{
    if (!conf)
        return;
    conf->merged_style = conf->style;
    for (size_t i = 0; i < conf->set_count; i++)
        unset_option(conf, &jobq__options[conf->set_rows[i]]);
    conf->set_count = 0;
    jobq__arena_reset(&conf->strings);
}

int jobq__conf_merge_shared(jobq_conf *conf, const jobq_conf *overrides)
{
    /* The result remembers whether the overrides came from the command line, so that later errors
     * say --max-time, for example, and the worker checks the queue names for typos. */
    conf->merged_style = overrides->merged_style;
    conf->is_work_command |= overrides->is_work_command;
    conf->check_queue_names |= overrides->check_queue_names;

    for (size_t i = 0; i < overrides->set_count; i++) {
        const jobq__option *option = &jobq__options[overrides->set_rows[i]];

        if (!(option->scopes & conf->scope))
            continue;
        if (jobq__option_copy(option, &conf->s, &conf->strings, &overrides->s) < 0)
            return jobq__error_nomem();
        jobq__conf_mark_set(conf, option);
    }
    return 0;
}

int jobq_conf_merge(jobq_conf *conf, const jobq_conf *overrides)
{
    jobq__error_clear();
    if (!conf || !overrides || conf->scope != overrides->scope)
        return jobq__error_set(JOBQ_EINVAL,
                               "cannot merge option sets that are NULL or differ in scope");
    return jobq__conf_merge_shared(conf, overrides);
}

jobq_conf *jobq__conf_copy(const jobq_conf *conf)
{
    jobq_conf *copy = jobq_conf_new(conf->scope, conf->style);

    if (copy && jobq_conf_merge(copy, conf) < 0) {
        jobq_conf_free(copy);
        return NULL;
    }
    return copy;
}
