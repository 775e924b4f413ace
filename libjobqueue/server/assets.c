/* SPDX-License-Identifier: MIT
 *
 * Serves the files that embed-assets.sh has embedded, or those in the directory given by --assets.
 */
#include "server/assets.h"

#include <jobqueue/sys/array.h>
#include <string.h>

static const struct {
    const char *path;
    const char *data;
    size_t length;
} embedded[] = {
#include "server/assets.inc"
    {NULL, NULL, 0},
};

static const char page_without_dashboard[] =
    "<!doctype html>\n<html lang=\"en\">\n<title>jobqueue</title>\n"
    "<h1>This build does not include the dashboard</h1>\n"
    "<p>The JSON API, <code>/metrics</code> and <code>/health</code> are available.</p>\n"
    "<p>It was compiled from a git clone without the dashboard's pages, which need Node.js and "
    "npm (Debian: <code>apt-get install nodejs npm</code>). Do one of the following:</p>\n<ul>\n"
    "<li>Install a release package. These contain the pages and do not need Node.js.</li>\n"
    "<li>If you used pip, install npm, and repeat <code>pip install</code> with "
    "<code>--force-reinstall --no-cache-dir</code>. Add <code>-v</code> to see errors.</li>\n"
    "<li>Run <code>tools/build-dashboard</code> in a clone. Then build jobqueue again, or start "
    "the server with <code>--assets=CLONE/dashboard/dist</code>.</li>\n</ul>\n</html>\n";

static const char *find_content_type(const char *path)
{
    static const struct {
        const char *extension, *type;
    } types[] = {
        {".html", "text/html; charset=utf-8"}, {".js", "text/javascript; charset=utf-8"},
        {".css", "text/css; charset=utf-8"},   {".svg", "image/svg+xml"},
        {".json", "application/json"},         {".txt", "text/plain; charset=utf-8"},
    };
    const char *extension = strrchr(path, '.');

    for (size_t i = 0; extension && i < JOBQ_ARRAY_LENGTH(types); i++)
        if (strcmp(extension, types[i].extension) == 0)
            return types[i].type;
    return NULL;
}

static bool write_embedded(const char *path, FILE *out)
{
    for (size_t i = 0; embedded[i].path; i++)
        if (strcmp(embedded[i].path, path) == 0) {
            fwrite(embedded[i].data, 1, embedded[i].length, out);
            return true;
        }
    return false;
}

static bool write_file(const char *directory, const char *name, FILE *out)
{
    char buffer[4096];
    FILE *file;
    bool complete;

    if (*name == '.' ||
        snprintf(buffer, sizeof(buffer), "%s/%s", directory, name) >= (int)sizeof(buffer))
        return false;
    file = fopen(buffer, "rb");
    if (!file)
        return false;
    while (!feof(file) && !ferror(file))
        fwrite(buffer, 1, fread(buffer, 1, sizeof(buffer), file), out);
    complete = !ferror(file);
    fclose(file);
    return complete;
}

const char *jobq__assets_write(const jobq__server *server, const char *path, FILE *out)
{
    const bool is_index = strcmp(path, "/") == 0;
    const char *file = is_index ? "/index.html" : path;
    const char *type = find_content_type(file);

    if (!type)
        return NULL;
    /* A name with a slash is never looked up on disk, so a request cannot leave the directory. */
    if (server->options.assets && !strchr(file + 1, '/'))
        return write_file(server->options.assets, file + 1, out) ? type : NULL;
    if (write_embedded(file, out))
        return type;
    if (!is_index)
        return NULL;
    fputs(page_without_dashboard, out);
    return type;
}
