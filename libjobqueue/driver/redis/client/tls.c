/* SPDX-License-Identifier: MIT
 *
 * TLS for Redis connections. The certificate chain and server name are verified by default. OpenSSL
 * writes through a custom BIO so that it cannot raise SIGPIPE.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>

#include "driver/redis/redis.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/os/bundled.h"
#include "util/os/fd.h"

enum { MAX_WRITE_SIZE = 1 << 30 }; /* SSL_write() takes an int */

struct rds_tls_settings {
    const jobq_driver_config *config;
    X509_STORE *system_cas; /* NULL until a connection needs them */
};

struct rds_tls {
    rds_tls_settings *settings;
    SSL_CTX *context;
    SSL *ssl;
    BIO_METHOD *method;
    int fd;
};

/* ---- reading and writing --------------------------------------------------------------------- */

static int bio_write(BIO *bio, const char *p, int n)
{
    rds_tls *tls = BIO_get_data(bio);
    ssize_t sent = send(tls->fd, p, (size_t)n, MSG_NOSIGNAL);

    BIO_clear_retry_flags(bio);
    if (sent < 0 && (errno == EAGAIN || errno == EINTR))
        BIO_set_retry_write(bio);
    return (int)sent;
}

static int bio_read(BIO *bio, char *p, int n)
{
    rds_tls *tls = BIO_get_data(bio);
    ssize_t received = recv(tls->fd, p, (size_t)n, 0);

    BIO_clear_retry_flags(bio);
    if (received < 0 && (errno == EAGAIN || errno == EINTR))
        BIO_set_retry_read(bio);
    return (int)received;
}

/* OpenSSL requires a flush to succeed. No other control operation is supported. */
static long bio_control(BIO *bio, int operation, long n, void *p)
{
    (void)bio;
    (void)n;
    (void)p;
    return operation == BIO_CTRL_FLUSH;
}

static BIO *make_bio(rds_tls *tls)
{
    BIO *bio;

    tls->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "jobqueue");
    if (!tls->method)
        return NULL;
    BIO_meth_set_write(tls->method, bio_write);
    BIO_meth_set_read(tls->method, bio_read);
    BIO_meth_set_ctrl(tls->method, bio_control);
    bio = BIO_new(tls->method);
    if (bio) {
        BIO_set_data(bio, tls);
        BIO_set_init(bio, 1);
    }
    return bio;
}

/* Converts an OpenSSL result to the conventions of send() and recv(). */
static ssize_t convert_result(rds_tls *tls, int n, short *events)
{
    int error;

    if (n > 0)
        return n;
    error = SSL_get_error(tls->ssl, n);
    if (error == SSL_ERROR_ZERO_RETURN)
        return 0;
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
        *events = error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;
        errno = EAGAIN;
        return -1;
    }
    if (error == SSL_ERROR_SYSCALL && errno != 0)
        return -1;
    errno = EPROTO;
    return -1;
}

ssize_t jobq__redis_tls_write(rds_tls *tls, const void *p, size_t n, short *events_out)
{
    ERR_clear_error();
    errno = 0;
    return convert_result(tls, SSL_write(tls->ssl, p, n > MAX_WRITE_SIZE ? MAX_WRITE_SIZE : (int)n),
                          events_out);
}

ssize_t jobq__redis_tls_read(rds_tls *tls, void *p, size_t n, short *events_out)
{
    ERR_clear_error();
    errno = 0;
    return convert_result(tls, SSL_read(tls->ssl, p, (int)n), events_out);
}

bool jobq__redis_tls_pending(rds_tls *tls)
{
    return SSL_pending(tls->ssl) > 0;
}

/* ---- setup and teardown ---------------------------------------------------------------------- */

static int tls_error(int code, int flags, const char *operation, const char *object)
{
    unsigned long error = ERR_get_error();
    const char *reason = error ? ERR_reason_error_string(error) : NULL;

    return jobq__error_set_driver(code, flags, "redis", (int64_t)error, "redis: %s%s%s: %s",
                                  operation, object[0] ? " " : "", object,
                                  reason ? reason : "failed");
}

int jobq__redis_tls_settings_new(const jobq_driver_config *config, rds_tls_settings **out)
{
    rds_tls_settings *settings = jobq__zalloc(sizeof(*settings));

    if (!settings)
        return jobq__error_nomem();
    settings->config = config;
    *out = settings;
    return 0;
}

void jobq__redis_tls_settings_free(rds_tls_settings *settings)
{
    if (settings)
        X509_STORE_free(settings->system_cas);
    jobq__free(settings);
}

/* Makes `context` trust the system's CAs. Parsing the system's certificates takes tens of
 * milliseconds, so connections share them. `file` is NULL for OpenSSL's default locations. */
static bool use_system_cas(rds_tls_settings *settings, const char *file, SSL_CTX *context)
{
    if (settings->system_cas) {
        SSL_CTX_set1_cert_store(context, settings->system_cas);
        return true;
    }
    if ((file ? SSL_CTX_load_verify_locations(context, file, NULL)
              : SSL_CTX_set_default_verify_paths(context)) != 1)
        return false;
    if (X509_STORE_up_ref(SSL_CTX_get_cert_store(context)) == 1)
        settings->system_cas = SSL_CTX_get_cert_store(context);
    return true;
}

/* Loads the CAs and the client certificate and key. The files that the DSN names are read for each
 * connection, because they may have been renewed. */
static int load_files(rds_tls_settings *settings, SSL_CTX *context)
{
    const jobq_driver_config *config = settings->config;
    const char *key = config->key ? config->key : config->cert;
    const char *ca = config->ca ? config->ca : jobq__bundled_ca_file();
    bool ok = true;

    if (config->ca && jobq__is_directory(ca))
        ok = SSL_CTX_load_verify_locations(context, NULL, ca) == 1;
    else if (config->ca)
        ok = SSL_CTX_load_verify_locations(context, ca, NULL) == 1;
    else if (config->verify)
        ok = use_system_cas(settings, ca, context);
    if (!ok)
        return tls_error(JOBQ_ECONF, JOBQ__FATAL, "cannot load the CA certificates", ca ? ca : "");
    if (config->cert && SSL_CTX_use_certificate_chain_file(context, config->cert) != 1)
        return tls_error(JOBQ_ECONF, JOBQ__FATAL, "cannot use the certificate", config->cert);
    if (key && (SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1 ||
                SSL_CTX_check_private_key(context) != 1))
        return tls_error(JOBQ_ECONF, JOBQ__FATAL, "cannot use the key", key);
    return 0;
}

/* Sets the name that verification expects. A host name is also sent as SNI, with or without
 * verification, because proxies route by it. */
static bool set_server_name(SSL *ssl, const char *host)
{
    unsigned char address[16];

    if (inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1)
        return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1;
    return SSL_set_tlsext_host_name(ssl, host) == 1 && SSL_set1_host(ssl, host) == 1;
}

static int set_up(const char *host, rds_tls *tls)
{
    const jobq_driver_config *config = tls->settings->config;
    BIO *bio;
    int rc;

    tls->context = SSL_CTX_new(TLS_client_method());
    if (!tls->context)
        return jobq__error_nomem();

    SSL_CTX_set_min_proto_version(tls->context, TLS1_2_VERSION);
    SSL_CTX_set_mode(tls->context,
                     SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_verify(tls->context, config->verify ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, NULL);
    rc = load_files(tls->settings, tls->context);
    if (rc < 0)
        return rc;

    tls->ssl = SSL_new(tls->context);
    bio = tls->ssl ? make_bio(tls) : NULL;
    if (!bio)
        return jobq__error_nomem();

    SSL_set_bio(tls->ssl, bio, bio);
    return set_server_name(tls->ssl, host)
               ? 0
               : tls_error(JOBQ_ECONF, JOBQ__FATAL, "cannot set the TLS server name", host);
}

static int handshake_error(rds_tls *tls)
{
    long verify_result = SSL_get_verify_result(tls->ssl);

    if (verify_result != X509_V_OK && SSL_get_verify_mode(tls->ssl) != SSL_VERIFY_NONE) {
        X509_STORE_free(tls->settings->system_cas); /* the system may have newer ones by now */
        tls->settings->system_cas = NULL;
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "redis", verify_result,
                                      "redis: the server's certificate is not trusted: %s "
                                      "(see the options ca and verify)",
                                      X509_verify_cert_error_string(verify_result));
    }
    return tls_error(JOBQ_ECONNECT, JOBQ__RETRYABLE, "the TLS handshake failed", "");
}

int jobq__redis_tls_handshake(rds_tls *tls, short *events_out)
{
    ssize_t n;

    ERR_clear_error();
    errno = 0;
    *events_out = 0;
    n = convert_result(tls, SSL_connect(tls->ssl), events_out);
    return n > 0 || *events_out ? 0 : handshake_error(tls);
}

int jobq__redis_tls_start(rds_tls_settings *settings, const char *host, rds_conn *conn)
{
    rds_tls *tls = jobq__zalloc(sizeof(*tls));

    if (!tls)
        return jobq__error_nomem();
    conn->tls = tls;
    tls->fd = conn->fd;
    tls->settings = settings;
    return set_up(host, tls);
}

/* Sends no close_notify, because a forked child also calls this for its copy of the connection. */
void jobq__redis_tls_end(rds_tls *tls)
{
    if (!tls)
        return;
    SSL_free(tls->ssl);
    SSL_CTX_free(tls->context);
    BIO_meth_free(tls->method);
    jobq__free(tls);
}
