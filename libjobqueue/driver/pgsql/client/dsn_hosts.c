/* SPDX-License-Identifier: MIT
 *
 * Reads the hosts and ports of a DSN. For failover, it can list several in either of two forms:
 *
 *     postgresql://a:1,b:2/db
 *     postgresql:///db?host=a,b&port=1,2
 */
#include <stdio.h>
#include <string.h>

#include "driver/pgsql/client/dsn.h"
#include "driver/pgsql/pgsql.h"

/* Returns the comma-separated hosts. The option ?host= overrides those after "postgresql://". */
static const char *host_list(const jobq_driver_config *config)
{
    const char *option = jobq__dsn_option(config, "host");

    if (option)
        return option;
    return config->host.n ? config->host.p : "";
}

bool jobq__pgsql_has_multiple_hosts(const jobq_driver_config *config)
{
    return strchr(host_list(config), ',') != NULL;
}

/* With ?hostaddr=, a list of IP addresses, the driver makes only one attempt, and leaves it to
 * libpq to pair the addresses with the hosts. */
size_t jobq__pgsql_count_hosts(const jobq_driver_config *config)
{
    size_t n = 1;

    if (jobq__dsn_option(config, "hostaddr"))
        return 1;
    for (const char *p = host_list(config); *p; p++)
        n += *p == ',';
    return n;
}

/* Returns an item of a comma-separated list, or the last one if the list is too short. */
static jobq_slice list_item(const char *list, size_t index)
{
    for (; index > 0 && strchr(list, ','); index--)
        list = strchr(list, ',') + 1;
    return jobq__slice(list, strcspn(list, ","));
}

/* Parses one item of a host list: "h", "h:1" or "[::1]:1". */
static void parse_endpoint(const char *item, size_t length, pgsql_endpoint *out)
{
    const char *end = item + length;
    const char *bracket = length && item[0] == '[' ? memchr(item, ']', length) : NULL;
    const char *search_from = bracket ? bracket : item;
    const char *colon = memchr(search_from, ':', (size_t)(end - search_from));
    const char *host = item, *host_end = colon ? colon : end;

    if (bracket) {
        host = item + 1;
        host_end = bracket;
    }
    snprintf(out->host, sizeof(out->host), "%.*s", (int)(host_end - host), host);
    if (colon)
        snprintf(out->port, sizeof(out->port), "%.*s", (int)(end - colon - 1), colon + 1);
}

/* Finds the host and port for attempt number `index`. The port is the first of these that exists:
 * the item of ?port=, the port in the host's item, or config->port. */
void jobq__pgsql_get_endpoint(const jobq_driver_config *config, size_t index, pgsql_endpoint *out)
{
    const char *ports = jobq__dsn_option(config, "port");
    const jobq_slice host = list_item(host_list(config), index);

    memset(out, 0, sizeof(*out));
    if (config->port && !ports)
        snprintf(out->port, sizeof(out->port), "%d", config->port);

    /* A single attempt needs no splitting. libpq gets ?port= along with the other options. */
    if (jobq__pgsql_count_hosts(config) == 1) {
        snprintf(out->host, sizeof(out->host), "%s", host_list(config));
        return;
    }

    if (jobq__dsn_option(config, "host")) /* its items have no ports */
        snprintf(out->host, sizeof(out->host), "%.*s", (int)host.n, (const char *)host.p);
    else
        parse_endpoint(host.p, host.n, out);
    if (ports) {
        const jobq_slice port = list_item(ports, index);

        snprintf(out->port, sizeof(out->port), "%.*s", (int)port.n, (const char *)port.p);
    }
}
