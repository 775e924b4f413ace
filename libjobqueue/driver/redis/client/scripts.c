/* SPDX-License-Identifier: MIT
 *
 * The source code and hashes of the Lua scripts. embed-lua.sh generates scripts.inc at build time.
 */

/* The SHA1_* functions need no initialization of OpenSSL, which would slow down every process that
 * connects without TLS. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "driver/redis/client/scripts.h"

static const char *const sources[RDS_SCRIPTS] = {
#include "driver/redis/scripts.inc"
};

const char *jobq__redis_script_hash(rds_script_hashes *cache, rds_script_id id)
{
    unsigned char digest[SHA_DIGEST_LENGTH];
    char *hex = cache->hex[id];
    SHA_CTX context;

    if (hex[0])
        return hex;
    SHA1_Init(&context);
    SHA1_Update(&context, sources[id], strlen(sources[id]));
    SHA1_Final(digest, &context);
    for (size_t i = 0; i < sizeof(digest); i++)
        snprintf(hex + 2 * i, 3, "%02x", digest[i]);
    return hex;
}

void jobq__redis_add_script_loads(rds_conn *conn)
{
    for (size_t i = 0; i < RDS_SCRIPTS; i++) {
        jobq__redis_begin_command(conn, "SCRIPT LOAD", 1);
        jobq__redis_add_string(conn, sources[i]);
    }
}
