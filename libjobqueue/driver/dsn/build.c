/* SPDX-License-Identifier: MIT
 *
 * Escapes separate settings and assembles them into a DSN.
 */
#include <jobqueue/sys/dsn.h>
#include <string.h>

#include "util/buf.h"
#include "util/error.h"
#include "util/str.h"

#define UNRESERVED "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~"

static const char *get_setting(const char *const *settings, const char *name)
{
    for (; *settings; settings += 2)
        if (strcmp(settings[0], name) == 0)
            return settings[1];
    return "";
}

static void add_escaped(jobq__buf *dsn, const char *p, size_t n, const char *allowed)
{
    for (size_t i = 0; i < n; i++)
        if (strchr(allowed, p[i]))
            jobq__buf_addc(dsn, p[i]);
        else
            jobq__buf_addf(dsn, "%%%02X", (unsigned char)p[i]);
}

static void add_part(jobq__buf *dsn, const char *separator, const char *text)
{
    jobq__buf_adds(dsn, separator);
    add_escaped(dsn, text, strlen(text), UNRESERVED);
}

static void add_host(jobq__buf *dsn, const char *host, size_t n, const char *port)
{
    const char *colon = memchr(host, ':', n);
    const bool is_bare_ipv6 =
        colon && host[0] != '[' && memchr(colon + 1, ':', (size_t)(host + n - colon - 1));
    const bool has_own_port = colon && !is_bare_ipv6 && host[n - 1] != ']';
    const size_t port_length = strcspn(port, ",");

    jobq__buf_adds(dsn, is_bare_ipv6 ? "[" : "");
    add_escaped(dsn, host, n, UNRESERVED "[:]");
    jobq__buf_adds(dsn, is_bare_ipv6 ? "]" : "");
    if (!has_own_port && strspn(port, "0") < port_length) { /* 0 selects the default */
        jobq__buf_addc(dsn, ':');
        add_escaped(dsn, port, port_length, UNRESERVED);
    }
}

static void add_hosts(jobq__buf *dsn, const char *hosts, const char *ports)
{
    while (*hosts) {
        const size_t n = strcspn(hosts, ",");

        add_host(dsn, hosts, n, ports);
        hosts += n;
        if (*hosts == ',')
            jobq__buf_addc(dsn, *hosts++);
        if (strchr(ports, ','))
            ports = strchr(ports, ',') + 1;
    }
}

/* Adds what is between the scheme and the options. Returns the names of the settings it used. */
static const char *add_location(jobq__buf *dsn, const char *scheme, const char *const *settings)
{
    const char *user = get_setting(settings, "user"), *password = get_setting(settings, "password");
    const char *host = get_setting(settings, "host"), *path = get_setting(settings, "path");
    const bool is_file = strcmp(scheme, "sqlite") == 0;
    /* Only libpq can interpret these hosts, so it gets them and their ports as options. */
    const bool is_host_an_option =
        strcmp(scheme, "postgresql") == 0 &&
        (!*host || strchr(host, '/') || *get_setting(settings, "hostaddr"));

    add_part(dsn, is_file ? ":" : "://", user);
    /* Without the colon, the user in a Redis DSN would be read as a password. */
    if (*password || (*user && strstr(scheme, "redis")))
        add_part(dsn, ":", password);
    if (*user || *password)
        jobq__buf_addc(dsn, '@');
    if (!is_host_an_option)
        add_hosts(dsn, host, get_setting(settings, "port"));
    if (!is_file && *path && *path != '/')
        jobq__buf_addc(dsn, '/');
    add_escaped(dsn, path, strlen(path), UNRESERVED "/");
    return is_host_an_option ? "user password path" : "user password path host port";
}

int jobq_dsn_build(const char *base, const char *const *settings, char **dsn_out)
{
    const char *separator = strchr(base, '?') ? "&" : "?", *used = "";
    jobq__buf dsn = {0};

    jobq__buf_adds(&dsn, base);
    if (!strchr(base, ':'))
        used = add_location(&dsn, base, settings);
    for (; *settings; settings += 2) {
        const char *name = settings[0], *value = settings[1];

        if (!*value || jobq__str_list_contains(used, name, strlen(name)))
            continue;
        add_part(&dsn, separator, name);
        add_part(&dsn, "=", value);
        separator = "&";
    }
    jobq__buf_addc(&dsn, '\0');
    if (dsn.failed) {
        jobq__buf_free(&dsn);
        return jobq__error_nomem();
    }
    *dsn_out = dsn.p;
    return 0;
}
