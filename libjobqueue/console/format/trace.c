/* SPDX-License-Identifier: MIT
 *
 * Shortens the stack traces of PHP and Python, so that the application's own frames stand out. Two
 * or more consecutive frames of libraries become one line, "... 12 library frames".
 * dashboard/src/lib/trace.ts does the same in the browser.
 */
#include "console/format/trace.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "console/format/print.h"
#include "util/str.h"

/* A frame belongs to a library if its location contains one of these. */
static const char *const library_markers[] = {
    "/vendor/", "/site-packages/", "/dist-packages/", "/lib/python3", "/lib64/python3",
    /* jobqueue's own packages, when they are used from its source tree */
    "/integrations/laravel/src/", "/integrations/symfony/src/", "/integrations/composer/src/",
    "/python-ext/lib/jobqueue/",
    /* frames without a file, and the frameworks' entry scripts */
    "[internal function]", "{main}", "\"<frozen ", "/artisan(", "/bin/console(", "/manage.py\""};

static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return *line ? line + 1 : line;
}

/* Python's exception groups put "|" before each line. */
static size_t indentation(const char *line)
{
    return strspn(line, " |");
}

/* Returns the end of the library frame that starts at `line`, or NULL if none does. A PHP frame is
 * one line, `#3 /path(12): call()`. A Python frame is `File "/path", line 12, in f`, followed by
 * source lines that are indented further. */
static const char *skip_library_frame(const char *line)
{
    const bool is_python = strncmp(line + indentation(line), "File \"", strlen("File \"")) == 0;
    const size_t location_n = strcspn(line, ":\n"); /* PHP's arguments can contain paths too */
    const char *end = next_line(line);

    if (!is_python && !(line[0] == '#' && jobq__is_digit(line[1])))
        return NULL;
    while (is_python && indentation(end) > indentation(line))
        end = next_line(end);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(library_markers); i++)
        if (memmem(line, location_n, library_markers[i], strlen(library_markers[i])))
            return end;
    return NULL;
}

/* Each line that replaces frames names the option that shows the full trace. That is --raw only on
 * a terminal, because "show --raw" writes just the payload to a pipe or file. */
const char *jobq__trace_fold(jobq__cli *cli, const char *trace)
{
    jobq__buf out = {0};
    const char *end;

    for (const char *p = trace; p && *p; p = end) {
        int count = 0;

        end = p;
        for (const char *next; (next = skip_library_frame(end)) != NULL; end = next)
            count++;
        end = count ? end : next_line(p);
        if (count > 1)
            jobq__buf_addf(&out, "%.*s... %d library frames (see %s)\n", (int)indentation(p), p,
                           count, cli->terminal.tty_out ? "--raw" : "--json");
        else
            jobq__buf_add(&out, p, (size_t)(end - p));
    }
    trace = jobq__cli_format(cli, "%s", jobq__buf_text(&out));
    jobq__buf_free(&out);
    return trace;
}
