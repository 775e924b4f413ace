/* SPDX-License-Identifier: MIT
 *
 * Serves the dashboard's static files and the OpenAPI description. They are compiled into the
 * library by embed-assets.sh, or read from the directory given by --assets.
 */
#include "server/http/assets.h"

#include <jobqueue/sys/array.h>
#include <string.h>

static const struct {
    const char *path;
    const char *data;
    size_t length;
} built_in[] = {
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
    "<li>Run <code>tools/compile/dashboard</code> in a clone. Then build jobqueue again, or start "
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

/* The data is NUL-terminated. Returns NULL if there is no such file. */
static const char *find_built_in(const char *path, size_t *length_out)
{
    for (size_t i = 0; built_in[i].path; i++)
        if (strcmp(built_in[i].path, path) == 0) {
            *length_out = built_in[i].length;
            return built_in[i].data;
        }
    return NULL;
}

static bool write_file(const char *directory, const char *name, FILE *out)
{
    char path[4096], buffer[4096];
    FILE *file;
    bool complete;

    if (*name == '.' || snprintf(path, sizeof(path), "%s/%s", directory, name) >= (int)sizeof(path))
        return false;

    file = fopen(path, "rb");
    if (!file)
        return false;
    while (!feof(file) && !ferror(file)) {
        const size_t size = fread(buffer, 1, sizeof(buffer), file);

        fwrite(buffer, 1, size, out);
    }
    complete = !ferror(file);
    fclose(file);
    return complete;
}

/* ---- the dashboard inside an application ----------------------------------------------------- */

static void write_html_escaped(const char *text, size_t n, FILE *out)
{
    for (size_t i = 0; i < n; i++)
        if (strchr("&<>\"'", text[i]))
            fprintf(out, "&#%d;", text[i]);
        else
            fputc(text[i], out);
}

static void write_meta(const char *name, const char *value, size_t n, FILE *out)
{
    fprintf(out, "<meta name=\"%s\" content=\"", name);
    write_html_escaped(value, n, out);
    fputs("\" />", out);
}

/* Writes index.html for a dashboard that an application serves under its own route, BASE. It adds
 * meta tags with BASE and the CSRF token, and rewrites each link "./NAME.EXT" to
 * "BASE/assets/NAME-EXT". Web servers often treat a URL with an extension as a static file, and
 * would not pass it to the application. */
static void write_application_page(const char *page, const jobq_dashboard_request *request,
                                   FILE *out)
{
    size_t base_length = strlen(request->base_path);

    while (base_length > 0 && request->base_path[base_length - 1] == '/')
        base_length--;
    for (const char *p = page; *p; p++) {
        if (strncmp(p, "</head>", strlen("</head>")) == 0) {
            write_meta("jobqueue-base", request->base_path, base_length, out);
            write_meta("csrf-header", request->csrf_header, strlen(request->csrf_header), out);
            write_meta("csrf-token", request->csrf_token, strlen(request->csrf_token), out);
        }
        if (strncmp(p, "./", 2) == 0) {
            const char *name = p + 2;
            const size_t name_length = strcspn(name, ".");

            write_html_escaped(request->base_path, base_length, out);
            fprintf(out, "/assets/%.*s-", (int)name_length, name);
            p = name + name_length; /* now at the dot before EXT, which the loop skips */
        } else {
            fputc(*p, out);
        }
    }
}

/* Converts "/assets/NAME-EXT" to "/NAME.EXT", and returns other paths unchanged. */
static const char *find_file_name(const char *path, char *out, size_t size)
{
    static const char prefix[] = "/assets/";
    const char *dash = strrchr(path, '-'), *name;

    if (!dash || strncmp(path, prefix, strlen(prefix)) != 0)
        return path;
    name = path + strlen(prefix);
    snprintf(out, size, "/%.*s.%s", (int)(dash - name), name, dash + 1);
    return out;
}

const char *jobq__assets_write(const jobq__server *server, const char *path, FILE *out)
{
    const bool is_index = strcmp(path, "/") == 0;
    char buffer[128];
    const char *file = is_index ? "/index.html" : find_file_name(path, buffer, sizeof(buffer));
    const char *type = find_content_type(file), *data;
    size_t length = 0;

    if (!type)
        return NULL;

    /* Only top-level files are read from disk, so that a request cannot leave the directory.
     * Others, such as /api/openapi.json, are always built in. */
    if (server->options.assets && !strchr(file + 1, '/'))
        return write_file(server->options.assets, file + 1, out) ? type : NULL;

    data = find_built_in(file, &length);
    if (!data && !is_index)
        return NULL;
    if (!data)
        fputs(page_without_dashboard, out);
    else if (is_index && server->embedded)
        write_application_page(data, server->embedded, out);
    else
        fwrite(data, 1, length, out);
    return type;
}
