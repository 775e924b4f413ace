/* SPDX-License-Identifier: MIT
 *
 * Finds the symbolic link through which the working directory was reached (release.h). A shell
 * leaves it in PWD. systemd and supervisord do not, so the parent directories are searched for it.
 */
#include "worker/master/release.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "util/launch.h"
#include "util/str.h"

typedef struct {
    size_t target_n;                      /* the length of the longest target so far, 0 = no link */
    char link[PATH_MAX], rival[PATH_MAX]; /* rival: another link to that target, or empty */
} link_search;

/* Whether `path` is `directory` or below it. */
static bool is_within(const char *path, const char *directory)
{
    const size_t n = strlen(directory);

    return strncmp(path, directory, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

/* Whoever owns the link chooses the code that runs next. In a directory such as /tmp that could be
 * anyone, so the owner must be one who controls the code already. */
static bool is_trusted(const struct stat *link, const char *target)
{
    struct stat st;

    return link->st_uid == 0 || link->st_uid == geteuid() ||
           (stat(target, &st) == 0 && st.st_uid == link->st_uid);
}

static void consider(link_search *search, const char *parent, const char *name)
{
    char path[PATH_MAX], target[PATH_MAX];
    struct stat st;

    jobq__format(path, sizeof(path), "%s/%s", parent, name);
    if (lstat(path, &st) != 0 || !S_ISLNK(st.st_mode) || !realpath(path, target) ||
        !is_within(jobq__launch_directory(), target) || is_within(parent, target) ||
        strlen(target) < search->target_n || !is_trusted(&st, target))
        return;
    search->rival[0] = '\0';
    memcpy(strlen(target) == search->target_n ? search->rival : search->link, path, sizeof(path));
    search->target_n = strlen(target);
}

static void search_parents(link_search *search)
{
    char parent[PATH_MAX], *slash;

    jobq__format(parent, sizeof(parent), "%s", jobq__launch_directory());
    while ((slash = strrchr(parent, '/')) != NULL) {
        const struct dirent *entry;
        DIR *entries;

        *slash = '\0';
        entries = opendir(parent[0] ? parent : "/");
        while (entries && (entry = readdir(entries)))
            if (entry->d_type == DT_LNK || entry->d_type == DT_UNKNOWN)
                consider(search, parent, entry->d_name);
        if (entries)
            closedir(entries);
    }
}

int jobq__release_find(jobq__release *release)
{
    const char *directory = jobq__launch_directory(), *pwd = jobq__launch_pwd();
    link_search search = {0};

    /* A shell that a supervisor starts sets PWD to the resolved path, which tells nothing. */
    if (pwd && strcmp(pwd, directory) != 0) {
        jobq__format(release->path, sizeof(release->path), "%s", pwd);
        return 0;
    }
    search_parents(&search);
    if (search.rival[0])
        return jobq__error_set(JOBQ_EINVAL,
                               "a rolling restart cannot tell which symbolic link to follow: both "
                               "%s and %s lead to the working directory. Set PWD to the "
                               "directory's path through the right one",
                               search.link, search.rival);
    jobq__format(release->path, sizeof(release->path), "%s%s", search.link,
                 directory + search.target_n);
    return 0;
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

void jobq__release_warn(const jobq__release *release, jobq__logger *logger)
{
    const char *old = jobq__launch_directory();
    char now[PATH_MAX];

    if (!realpath(release->path, now))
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
