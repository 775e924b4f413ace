/* SPDX-License-Identifier: MIT
 *
 * The directory in which a restart executes the command line (release.h).
 */
#include "worker/pools/release.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "util/alloc.h"
#include "util/launch.h"

const char *jobq__release_directory(void)
{
    return jobq__launch_pwd() ? jobq__launch_pwd() : jobq__launch_directory();
}

/* Whether `path` is `directory` or below it. */
static bool is_within(const char *path, const char *directory)
{
    const size_t n = strlen(directory);

    return strncmp(path, directory, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

static void warn_about_old_paths(const char *old, jobq__logger *logger)
{
    const char *word = NULL;
    char **words = jobq__launch_command(&word);

    if (!words)
        return;
    for (size_t i = 1; word; word = words[i++]) {
        const char *value = strchr(word, '=');

        if (is_within(word, old) || (value && is_within(value + 1, old))) {
            jobq__logger_warning(logger,
                                 "the command line names the old release %s, so the new worker "
                                 "may run old code. Write its paths through the symbolic link",
                                 old);
            break;
        }
    }
    jobq__free(words);
}

void jobq__release_warn(jobq__logger *logger)
{
    const char *old = jobq__launch_directory();
    char now[PATH_MAX];

    if (!realpath(jobq__release_directory(), now))
        return;
    if (strcmp(now, old) != 0)
        warn_about_old_paths(old, logger);
    else if (!jobq__launch_pwd() && strcmp(old, "/") != 0)
        jobq__logger_warning(logger,
                             "the new worker starts in %s again. If you switched a symbolic link "
                             "to a new release, it was not followed. Set PWD to the path of the "
                             "working directory as your supervisor has it",
                             old);
}
