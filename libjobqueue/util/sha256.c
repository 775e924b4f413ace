/* SPDX-License-Identifier: MIT
 *
 * Calls libcrypto's SHA256_* functions, although OpenSSL 3 deprecates them. Their replacement, EVP,
 * can fail, and its first use in a process takes 6 million instructions to initialize OpenSSL.
 */
#include "util/sha256.h"

#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

void jobq__sha256(const jobq_slice *parts, size_t count, unsigned char out[JOBQ__SHA256_SIZE])
{
    SHA256_CTX context;

    SHA256_Init(&context);
    for (size_t i = 0; i < count; i++)
        SHA256_Update(&context, parts[i].p, parts[i].n);
    SHA256_Final(out, &context);
}
