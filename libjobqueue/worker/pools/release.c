/* SPDX-License-Identifier: MIT
 *
 * Notices that a deployment has switched a symbolic link to another release, such as /app/current
 * from /app/releases/41 to /app/releases/42. Processes that start workers need to know, because
 * their working directory remains the old release.
 *
 * jobq__release_init records the paths that lead to the working directory through a link. The
 * release has been switched once one of them resolves to another directory.
 *
 * The working directory has up to two names, both recorded when the process started:
 *
 *     jobq__launch_directory()   /app/releases/41   with all links resolved
 *     jobq__launch_pwd()         /app/current       the variable PWD; NULL if it was unset or wrong
 */
#include "worker/pools/release.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/launch.h"
#include "util/str.h"

/* Whether this process knows the path by which its working directory was entered. Only PWD tells
 * that. A service that runs in "/" needs no PWD, because "/" is never a release. */
bool jobq__release_has_path(void)
{
    return jobq__launch_pwd() || strcmp(jobq__launch_directory(), "/") == 0;
}

/* Returns where to start new workers. PWD is preferred, as its link leads to the newest release. */
const char *jobq__release_directory(void)
{
    return jobq__launch_pwd() ? jobq__launch_pwd() : jobq__launch_directory();
}

static bool pwd_has_link(void)
{
    return jobq__launch_pwd() && strcmp(jobq__launch_pwd(), jobq__launch_directory()) != 0;
}

/* Appends `link` + `rest` to the list, whose entries each end with a NUL. */
static void add_path(jobq__release *release, const char *link, const char *rest)
{
    jobq__buf_adds(&release->paths, link);
    jobq__buf_add(&release->paths, rest, strlen(rest) + 1);
}

/* Records the links in `parent`, which ends with a slash, that lead to the working directory or
 * above it. For a process in /app/releases/41/api, searching /app/ records /app/current/api. */
static void find_links(jobq__release *release, const char *parent)
{
    const char *directory = jobq__launch_directory();
    DIR *entries = opendir(parent);
    char link[PATH_MAX], target[PATH_MAX];

    if (!entries)
        return;
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        if (entry->d_type != DT_LNK && entry->d_type != DT_UNKNOWN)
            continue;
        jobq__format(link, sizeof(link), "%s%s", parent, entry->d_name);
        if (realpath(link, target) && jobq__path_is_within(directory, target))
            add_path(release, link, directory + strlen(target));
    }
    closedir(entries);
}

/* Records the paths to watch. If PWD contains a link, it is the only one.
 *
 * Otherwise a link may still exist, because a shell script can set PWD to the resolved directory.
 * Deployment tools keep their link above the releases, so each ancestor directory is searched. A
 * link found that way is only watched. No worker is started through it, since the service may be
 * meant to stay in its directory. */
void jobq__release_init(jobq__release *release)
{
    const char *directory = jobq__launch_directory();
    char parent[PATH_MAX];

    if (pwd_has_link()) {
        add_path(release, jobq__launch_pwd(), "");
        return;
    }
    for (const char *slash = strchr(directory, '/'); slash; slash = strchr(slash + 1, '/')) {
        jobq__format(parent, sizeof(parent), "%.*s", (int)(slash + 1 - directory), directory);
        find_links(release, parent);
    }
}

void jobq__release_free(jobq__release *release)
{
    jobq__buf_free(&release->paths);
}

bool jobq__release_is_switched(const jobq__release *release)
{
    const jobq__buf *paths = &release->paths;
    char target[PATH_MAX];

    for (size_t i = 0; !paths->failed && i < paths->n; i += strlen(paths->p + i) + 1)
        if (realpath(paths->p + i, target) && strcmp(target, jobq__launch_directory()) != 0)
            return true;
    return false;
}

/* `word` may be a path, or have the form --option=PATH. */
static bool word_refers_to(const char *word, const char *directory)
{
    const char *equals = strchr(word, '=');

    return jobq__path_is_within(word, directory) ||
           (equals && jobq__path_is_within(equals + 1, directory));
}

/* Whether the program or an argument is a path inside `directory`. That happens if a script has
 * resolved the link, as the `activate` of a virtualenv does. */
static bool command_line_refers_to(const char *directory)
{
    const char *program = NULL;
    char **words = jobq__launch_command(&program);
    bool found;

    if (!words)
        return false;
    found = program && word_refers_to(program, directory);
    for (size_t i = 1; !found && words[i]; i++)
        found = word_refers_to(words[i], directory);
    jobq__free(words);
    return found;
}

/* Whether there is a new release that executing the command again would not start. */
bool jobq__release_is_unreachable(const jobq__release *release)
{
    const char *old_release = jobq__launch_directory();

    /* A new worker follows the link, but its command line may still name the old release. */
    if (pwd_has_link())
        return jobq__release_is_switched(release) && command_line_refers_to(old_release);
    /* A new worker would start in the old release, even if that was replaced or deleted. */
    return jobq__release_is_switched(release) ||
           (access(old_release, F_OK) != 0 && errno == ENOENT);
}
