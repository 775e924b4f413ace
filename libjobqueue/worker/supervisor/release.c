/* SPDX-License-Identifier: MIT
 *
 * Watches the symbolic links that lead to the working directory, or to a path on the command line.
 *
 * A service manager or wrapper script may have resolved such a link. Deployment tools keep it above
 * the releases, so the ancestor directories are searched. A link found that way is only watched. No
 * worker is started through it, since the service may be meant to stay in its directory.
 */
#include "worker/supervisor/release.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/os/launch.h"
#include "util/str.h"

static void watch_link(jobq__release *release, const char *link, const char *target)
{
    jobq__buf_add(&release->links, link, strlen(link) + 1);
    jobq__buf_add(&release->links, target, strlen(target) + 1);
}

/* Watches the links in `parent`, which ends with a slash, that lead to `path` or above it. */
static void watch_links_in(jobq__release *release, const char *parent, const char *path)
{
    DIR *entries = opendir(parent);
    char link[PATH_MAX], target[PATH_MAX];

    if (!entries)
        return;
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        if (entry->d_type != DT_LNK && entry->d_type != DT_UNKNOWN)
            continue;
        jobq__format(link, sizeof(link), "%s%s", parent, entry->d_name);
        if (realpath(link, target) && jobq__path_is_within(path, target))
            watch_link(release, link, target);
    }
    closedir(entries);
}

/* Searches the ancestors of the directory that the first `n` bytes of `path` name. */
static void watch_links_above(jobq__release *release, const char *path, size_t n)
{
    char parent[PATH_MAX];

    for (size_t i = 0; i < n; i++) {
        if (path[i] != '/')
            continue;
        jobq__format(parent, sizeof(parent), "%.*s", (int)i + 1, path);
        watch_links_in(release, parent, path);
    }
}

/* If the first `n` bytes of `path` name the working directory through a link, adopts that name,
 * unless there is one already. */
static void adopt_directory_name(jobq__release *release, const char *path, size_t n)
{
    char name[PATH_MAX], target[PATH_MAX];

    if (strcmp(release->directory, jobq__launch_directory()) != 0)
        return;
    jobq__format(name, sizeof(name), "%.*s", (int)n, path);
    if (realpath(name, target) && strcmp(target, jobq__launch_directory()) == 0)
        jobq__format(release->directory, sizeof(release->directory), "%s", name);
}

/* Returns PATH for a word of the form --option=PATH, and otherwise the word. */
static const char *strip_option(const char *word)
{
    const char *equals = word[0] == '-' ? strchr(word, '=') : NULL;

    return equals ? equals + 1 : word;
}

/* Both /app/current/artisan and --workdir=/app/current name the link. --log=/app/current/log does
 * not count, because it says nothing about the code. */
static void inspect_word(jobq__release *release, const char *word)
{
    const char *path = strip_option(word);

    if (path[0] != '/')
        return;
    adopt_directory_name(release, path, strlen(path));
    for (size_t n = 1; path == word && path[n]; n++)
        if (path[n] == '/')
            adopt_directory_name(release, path, n);
    watch_links_above(release, path, (size_t)(strrchr(path, '/') - path));
}

void jobq__release_init(jobq__release *release)
{
    const char *resolved = jobq__launch_directory(), *program = NULL;
    char **words = jobq__launch_command(&program);

    jobq__format(release->directory, sizeof(release->directory), "%s",
                 jobq__launch_pwd() ? jobq__launch_pwd() : resolved);
    watch_links_above(release, resolved, strlen(resolved));
    for (size_t i = 0; words && words[i]; i++)
        inspect_word(release, i == 0 ? program : words[i]);
    watch_link(release, release->directory, resolved);
    jobq__free(words);
}

void jobq__release_free(jobq__release *release)
{
    jobq__buf_free(&release->links);
}

static const char *original_target(const char *link)
{
    return link + strlen(link) + 1;
}

/* Returns the next link that has been switched, or NULL. *offset starts at 0. */
static const char *next_switched_link(const jobq__release *release, size_t *offset)
{
    char target[PATH_MAX];

    while (!release->links.failed && *offset < release->links.n) {
        const char *link = release->links.p + *offset;

        *offset += strlen(link) + strlen(original_target(link)) + 2;
        if (realpath(link, target) && strcmp(target, original_target(link)) != 0)
            return link;
    }
    return NULL;
}

bool jobq__release_is_switched(const jobq__release *release)
{
    size_t offset = 0;

    return next_switched_link(release, &offset) != NULL;
}

/* Whether the program or an argument is a path inside `directory`. That happens if a script has
 * resolved the link, as the `activate` of a virtualenv does. */
static bool command_line_refers_to(const char *directory)
{
    const char *program = NULL;
    char **words = jobq__launch_command(&program);
    bool found = false;

    for (size_t i = 0; words && words[i] && !found; i++)
        found = jobq__path_is_within(i == 0 ? program : strip_option(words[i]), directory);
    jobq__free(words);
    return found;
}

bool jobq__release_is_unreachable(const jobq__release *release, jobq__logger *logger)
{
    static const char effect[] = "exiting after the running jobs, to be started in the new release";
    char resolved[PATH_MAX];
    const char *start = realpath(release->directory, resolved) ? resolved : release->directory;
    const bool exists = access(start, F_OK) == 0 || errno != ENOENT;
    size_t offset = 0;

    for (const char *link; (link = next_switched_link(release, &offset)) != NULL;) {
        const char *old = original_target(link);

        if (command_line_refers_to(old)) {
            jobq__logger_warning(logger,
                                 "%s. For a rolling restart, write %s instead of %s in the command",
                                 effect, link, old);
            return true;
        }
        if (jobq__path_is_within(start, old)) {
            const char *rest = start + strlen(old);

            jobq__logger_warning(
                logger,
                "%s. For a rolling restart, add Environment=\"PWD=%s%s\" to a "
                "systemd unit, or environment=PWD=\"%s%s\" to a supervisord program",
                effect, link, rest, link, rest);
            return true;
        }
    }
    if (!exists)
        jobq__logger_warning(logger, "%s: %s no longer exists", effect, start);
    return !exists;
}
