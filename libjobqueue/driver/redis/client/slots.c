/* SPDX-License-Identifier: MIT
 *
 * Computes Cluster hash slots and parses keys and addresses. This file does no I/O.
 */
#include <string.h>

#include "driver/redis/redis.h"
#include "util/str.h"

enum { POLYNOMIAL = 0x1021, PORT_MAX = 65535 };

/* CRC-16/XMODEM, as used by Redis: "123456789" gives 0x31C3. */
static uint16_t crc16(const char *p, size_t n)
{
    uint16_t crc = 0;

    for (size_t i = 0; i < n; i++) {
        crc ^= (uint16_t)((unsigned char)p[i] << 8);
        for (int bit = 0; bit < 8; bit++)
            crc = crc & 0x8000 ? (uint16_t)(crc << 1 ^ POLYNOMIAL) : (uint16_t)(crc << 1);
    }
    return crc;
}

/* If the key has a non-empty hash tag in braces, only the tag is hashed. */
int jobq__redis_slot(const char *key, size_t n)
{
    const char *open = memchr(key, '{', n);
    const char *close = open ? memchr(open, '}', n - (size_t)(open - key)) : NULL;

    if (close && close > open + 1)
        return crc16(open + 1, (size_t)(close - open) - 1) % RDS_SLOTS;
    return crc16(key, n) % RDS_SLOTS;
}

/* All keys of this driver start with a hash tag. Returns an absent slice if the command has
 * none. */
jobq_slice jobq__redis_key_of(const char *command, size_t n)
{
    const char *p = memchr(command, '\n', n), *end = command + n;

    /* Each argument is "$LENGTH\r\nBYTES\r\n". Between arguments, p is at the preceding \n. */
    while (p && ++p < end && *p == '$') {
        size_t length = 0;

        for (p++; p < end && *p >= '0' && *p <= '9'; p++)
            length = length * 10 + (size_t)(*p - '0');
        p += strlen("\r\n");
        if (p >= end || (size_t)(end - p) < length)
            break;
        if (length > 0 && *p == '{')
            return jobq__slice(p, length);
        p += length + 1; /* to the \n that ends the argument */
    }
    return jobq__slice(NULL, 0);
}

static bool parse_port(const char *text, size_t length, int64_t *port_out)
{
    return jobq__str_int(text, length, port_out) && *port_out >= 1 && *port_out <= PORT_MAX;
}

bool jobq__redis_next_address(const char **list, int default_port, rds_address *out)
{
    const char *entry = *list, *host = entry, *colon = NULL;
    const size_t length = strcspn(entry, ",");
    const bool is_ipv6 = entry[0] == '[';
    size_t host_length = length;
    int64_t port = default_port;

    *list += entry[length] == ',' ? length + 1 : length;

    for (size_t i = 0; i < length; i++)
        if (entry[i] == ':' && (!is_ipv6 || entry[i - 1] == ']'))
            colon = entry + i;
    if (colon) {
        host_length = (size_t)(colon - entry);
        if (!parse_port(colon + 1, length - host_length - 1, &port))
            return false;
    }

    if (is_ipv6 && host_length >= 2 && host[host_length - 1] == ']') { /* strip the brackets */
        host++;
        host_length -= 2;
    }
    if (host_length == 0 || host_length >= sizeof(out->host))
        return false;

    memcpy(out->host, host, host_length);
    out->host[host_length] = '\0';
    out->port = (int)port;
    return true;
}

/* If there is only one host, the DSN parser has already split off its port. */
bool jobq__redis_next_host(const jobq_driver_config *config, const char **list, int default_port,
                           rds_address *out)
{
    if (memchr(config->host.p, ',', config->host.n))
        return jobq__redis_next_address(list, default_port, out);
    *list += strlen(*list);
    if (config->host.n >= sizeof(out->host))
        return false;
    memcpy(out->host, config->host.p, config->host.n + 1);
    out->port = config->port ? config->port : default_port;
    return true;
}
