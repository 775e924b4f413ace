/* SPDX-License-Identifier: MIT
 *
 * A bearer token is the only credential. The Host check additionally stops DNS rebinding, where a
 * hostile site points its own name at this server. The Origin check stops other sites' scripts.
 */
#include "server/http/access.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <openssl/crypto.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#include "util/str.h"

enum { TOKEN_MIN = 16 };

int jobq__access_read_token(jobq__server *server)
{
    const char *path = server->options.token_file;
    char text[2 * JOBQ__TOKEN_MAX] = ""; /* leaves room for what surrounds the token */
    FILE *file = fopen(path, "rb");
    const size_t size = file ? fread(text, 1, sizeof(text), file) : 0;
    const int error = !file || ferror(file) ? errno : 0;
    const jobq_slice trimmed = jobq__str_trim(text, size);
    const char *token = trimmed.p;
    const size_t n = trimmed.n;
    size_t printable = 0;

    if (file)
        fclose(file);
    if (error)
        return jobq__server_fail(server, JOBQ_ECONF, "cannot read the token file \"%s\": %s", path,
                                 strerror(error));
    while (printable < n && token[printable] > ' ' && token[printable] <= '~')
        printable++;
    if (printable < n || n < TOKEN_MIN || n > JOBQ__TOKEN_MAX)
        return jobq__server_fail(server, JOBQ_ECONF,
                                 "the token file \"%s\" must contain %d to %d printable ASCII "
                                 "characters without spaces; create it with: openssl rand -hex 24",
                                 path, TOKEN_MIN, JOBQ__TOKEN_MAX);
    memcpy(server->token, token, n);
    return 0;
}

bool jobq__access_has_token(const jobq__server *server, const char *authorization)
{
    static const char scheme[] = "Bearer ";
    char given[sizeof(server->token)] = "";

    if (!authorization || strncasecmp(authorization, scheme, strlen(scheme)) != 0)
        return false;
    authorization += strlen(scheme);
    /* Compare in constant time. Both tokens are padded with NUL bytes to the same size, so the time
     * reveals neither a matching prefix nor the length. */
    memcpy(given, authorization, strnlen(authorization, sizeof(given)));
    return CRYPTO_memcmp(given, server->token, sizeof(given)) == 0;
}

bool jobq__address_split(const char *address, char host_out[JOBQ__HOST_MAX + 1],
                         const char **port_out)
{
    const bool bracketed = *address == '[';
    const char *host = address + bracketed;
    const size_t n = strcspn(host, bracketed ? "]" : ":");
    const char *port = host + n;

    if (n == 0 || n > JOBQ__HOST_MAX)
        return false;
    if (bracketed) {
        if (*port != ']')
            return false;
        port++;
    }
    if (*port != '\0') {
        if (*port != ':')
            return false;
        port++;
        if (*port == '\0' || strspn(port, "0123456789") != strlen(port))
            return false;
    }

    memcpy(host_out, host, n);
    host_out[n] = '\0';
    *port_out = port;
    return true;
}

static bool is_in_allowed_hosts(const jobq__server *server, const char *name)
{
    char allowed[JOBQ__HOST_MAX + 1];
    const char *port;

    for (size_t i = 0; i < server->options.allowed_host_count; i++)
        if (jobq__address_split(server->options.allowed_hosts[i], allowed, &port) &&
            strcasecmp(allowed, name) == 0)
            return true;
    return false;
}

/* Whether a host name is accepted without --allow-host. An attacker's DNS server cannot redefine an
 * IP address, "localhost" or the name that the operator gave to --listen. */
static bool is_safe_from_rebinding(const jobq__server *server, const char *name)
{
    struct in6_addr address;

    return strcasecmp(name, "localhost") == 0 || strcasecmp(name, server->listen_host) == 0 ||
           inet_pton(AF_INET, name, &address) == 1 || inet_pton(AF_INET6, name, &address) == 1;
}

/* Whether the Origin header names this server. It normally equals the Host header. A reverse proxy
 * may have replaced that, so a name from --allow-host is accepted as well. */
static bool is_allowed_origin(const jobq__server *server, const char *host, const char *origin)
{
    const char *address = strstr(origin, "://"), *port;
    char name[JOBQ__HOST_MAX + 1];

    if (!address)
        return false;
    address += strlen("://");
    return strcasecmp(address, host) == 0 ||
           (jobq__address_split(address, name, &port) && is_in_allowed_hosts(server, name));
}

int jobq__access_check_site(jobq__request *request, const char *host, const char *origin)
{
    char name[JOBQ__HOST_MAX + 1];
    const char *port;

    if (!host || !jobq__address_split(host, name, &port))
        return jobq__request_fail(request, 400, "invalid_argument",
                                  "the Host header is missing or invalid");
    if (!is_safe_from_rebinding(request->server, name) &&
        !is_in_allowed_hosts(request->server, name))
        return jobq__request_fail(request, 403, "forbidden_host",
                                  "the host \"%s\" is not allowed; add it with --allow-host", name);
    if (origin && !is_allowed_origin(request->server, host, origin))
        return jobq__request_fail(request, 403, "forbidden_origin",
                                  "requests from \"%.300s\" are not allowed; if that is your "
                                  "reverse proxy, add its host name with --allow-host",
                                  origin);
    return 0;
}
