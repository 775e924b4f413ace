/* SPDX-License-Identifier: MIT
 *
 * Private servers for tests. tools/server manages them and stops them if this program dies.
 */
#include "harness/server.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MAX_SERVERS = 16, LINE_SIZE = 512 };

struct server {
    char kind[16], directory[48], dsn[160], socket[120];
    int64_t shifted_ms;
    pid_t owner; /* the process that started the server, or 0 if this entry is unused */
};

static struct server servers[MAX_SERVERS];

static const char *source_directory(void)
{
    const char *directory = getenv("JOBQ_SRCDIR");

    return directory && directory[0] ? directory : ".";
}

/* Runs tools/server and stores its first output line, without the newline. Returns the exit status,
 * or -1. */
static int run_tool(char *line, size_t size, const char *command)
{
    char buffer[LINE_SIZE * 2], rest[LINE_SIZE];
    FILE *out;
    int status;

    snprintf(buffer, sizeof(buffer), "exec '%s/tools/server' %s", source_directory(), command);
    out = popen(buffer, "r");
    if (!out)
        return -1;
    line[0] = '\0';
    if (fgets(line, (int)size, out))
        line[strcspn(line, "\n")] = '\0';
    while (fgets(rest, sizeof(rest), out))
        ;
    status = pclose(out);
    return status < 0 || !WIFEXITED(status) ? -1 : WEXITSTATUS(status);
}

static void control_server(server *s, const char *action)
{
    char line[LINE_SIZE], buffer[LINE_SIZE];

    snprintf(buffer, sizeof(buffer), "%s '%s'", action, s->directory);
    if (run_tool(line, sizeof(line), buffer) != 0)
        fail_msg("tools/server %s failed for %s", action, s->kind);
}

/* A forked child must not remove its parent's servers. */
static void remove_all(void)
{
    char line[LINE_SIZE], buffer[LINE_SIZE];

    for (size_t i = 0; i < MAX_SERVERS; i++) {
        if (servers[i].owner != getpid())
            continue;
        snprintf(buffer, sizeof(buffer), "remove '%s'", servers[i].directory);
        run_tool(line, sizeof(line), buffer);
        servers[i].owner = 0;
    }
}

static server *find_unused_entry(void)
{
    static bool registered;

    if (!registered)
        atexit(remove_all);
    registered = true;
    for (size_t i = 0; i < MAX_SERVERS; i++)
        if (servers[i].owner == 0)
            return &servers[i];
    fail_msg("more than %d servers", MAX_SERVERS);
    return NULL;
}

static void read_line(const server *s, const char *file, char *out, size_t size)
{
    char path[LINE_SIZE];
    FILE *in;

    snprintf(path, sizeof(path), "%s/%s", s->directory, file);
    in = fopen(path, "re");
    if (!in || !fgets(out, (int)size, in))
        fail_msg("cannot read %s", path);
    out[strcspn(out, "\n")] = '\0';
    fclose(in);
}

server *server_start_with(const char *kind, bool shiftable_clock, const char *arguments)
{
    char buffer[LINE_SIZE];
    server *s = find_unused_entry();

    memset(s, 0, sizeof(*s));
    snprintf(s->kind, sizeof(s->kind), "%s", kind);
    strcpy(s->directory, "/tmp/jobqueue-server-XXXXXX");
    if (!mkdtemp(s->directory))
        fail_msg("cannot create a directory for the server");
    snprintf(buffer, sizeof(buffer), "start %s '%s' --owner %d %s -- %s", kind, s->directory,
             (int)getpid(), shiftable_clock ? "--clock" : "", arguments);
    if (run_tool(s->dsn, sizeof(s->dsn), buffer) != 0)
        fail_msg("cannot start %s", kind);
    s->owner = getpid();
    read_line(s, "socket", s->socket, sizeof(s->socket));
    return s;
}

server *server_start(const char *kind, bool shiftable_clock)
{
    return server_start_with(kind, shiftable_clock, "");
}

const char *server_dsn(const server *s)
{
    return s->dsn;
}

const char *server_socket(const server *s)
{
    return s->socket;
}

const char *server_directory(const server *s)
{
    return s->directory;
}

int server_port(const server *s)
{
    char buffer[16];

    read_line(s, "port", buffer, sizeof(buffer));
    return (int)strtol(buffer, NULL, 10);
}

const char *server_shared_dsn(const char *kind)
{
    static const char *const variables[][2] = {{"redis", "JOBQUEUE_TEST_REDIS"},
                                               {"postgres", "JOBQUEUE_TEST_POSTGRES"},
                                               {"mariadb", "JOBQUEUE_TEST_MARIADB"}};
    static server *private_servers[sizeof(variables) / sizeof(variables[0])];

    for (size_t i = 0; i < sizeof(private_servers) / sizeof(private_servers[0]); i++) {
        const char *dsn = getenv(variables[i][1]);

        if (strcmp(kind, variables[i][0]) != 0)
            continue;
        if (dsn && dsn[0])
            return dsn;
        if (!private_servers[i])
            private_servers[i] = server_start(kind, /* shiftable_clock */ false);
        return private_servers[i]->dsn;
    }
    fail_msg("unknown server kind \"%s\"", kind);
    return NULL;
}

void server_stop(server *s)
{
    control_server(s, "stop");
}

void server_kill(server *s)
{
    control_server(s, "kill");
}

void server_restart(server *s)
{
    control_server(s, "restart");
}

void server_freeze(server *s)
{
    control_server(s, "freeze");
}

void server_thaw(server *s)
{
    control_server(s, "thaw");
}

void server_remove(server *s)
{
    control_server(s, "remove");
    s->owner = 0;
}

/* The server reads its clock offset from the file "clock". The file is overwritten in place because
 * the server has mapped it into memory. */
void server_shift(server *s, int64_t ms)
{
    char path[LINE_SIZE];
    int64_t ns = (s->shifted_ms + ms) * 1000000;
    int fd;

    snprintf(path, sizeof(path), "%s/clock", s->directory);
    fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 || pwrite(fd, &ns, sizeof(ns), 0) != sizeof(ns))
        fail_msg("cannot shift the clock of %s: shiftable_clock was false", s->kind);
    close(fd);
    s->shifted_ms += ms;
    usleep(2000); /* Valkey 9 can use a cached wall clock for a millisecond */
}

int server_free_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_int_equal(bind(fd, (void *)&address, sizeof(address)), 0);
    assert_int_equal(getsockname(fd, (void *)&address, &size), 0);
    close(fd);
    return ntohs(address.sin_port);
}

void server_make_certificate(const char *directory)
{
    char buffer[512];

    snprintf(buffer, sizeof(buffer),
             "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 "
             "-subj /CN=localhost -addext subjectAltName=DNS:localhost "
             "-keyout '%s/key.pem' -out '%s/cert.pem' 2>'%s/log'",
             directory, directory, directory);
    if (system(buffer) != 0)
        fail_msg("cannot create a certificate in %s", directory);
}
