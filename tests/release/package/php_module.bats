# SPDX-License-Identifier: MIT
# The prebuilt PHP module (tools/package/php-module) reaches every store over TLS with its own libraries, also while PHP
# has loaded other copies of them. MODULES names a directory with built modules; otherwise one is built.
# Set MYSQLD, as for tools/server, to test MySQL in place of MariaDB.
load helpers

FIXTURES=$BATS_TEST_DIRNAME/php_module
MODULE=$SHARED/module/jobqueue.so

# start_server KIND ARGUMENT...
start_server() { "$ROOT/tools/server" start "$1" "$SERVERS/$1" --owner $$ -- "${@:2}"; }

start_tls_servers() {
    local key=$SERVERS/key.pem port
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=127.0.0.1 -addext subjectAltName=IP:127.0.0.1 \
        -out "$CERTIFICATE" -keyout "$key"
    [ "$(id -u)" != 0 ] || chown -R postgres "$SERVERS"
    POSTGRES=$(start_server postgres -c ssl=on -c ssl_cert_file="$CERTIFICATE" -c ssl_key_file="$key")
    MYSQL=$(start_server mariadb --ssl-cert="$CERTIFICATE" --ssl-key="$key")
    start_server redis --tls-cert-file "$CERTIFICATE" --tls-key-file "$key" --tls-auth-clients no
    port=$(<"$SERVERS/redis/port")
    redis-cli -s "$(<"$SERVERS/redis/socket")" config set port 0 tls-port "$port"
    export POSTGRES MYSQL REDIS_ADDRESS=127.0.0.1:$port
}

setup_file() {
    SERVERS=$(mktemp -d)
    MODULES=${MODULES:-$(JOBQUEUE_ALLOW_OLD_SOURCES=1 release_dir php-module)}
    MODULES=$(realpath "$MODULES")
    export MODULES SERVERS CERTIFICATE=$SERVERS/certificate.pem
    "$PHP" "$FIXTURES/extract.php" "$MODULES" "$SHARED/module"
    start_tls_servers
}

teardown_file() {
    for kind in postgres mariadb redis; do
        [ ! -d "$SERVERS/$kind" ] || "$ROOT/tools/server" remove "$SERVERS/$kind"
    done
    rm -rf "$SERVERS"
}

setup() { cd "$BATS_TEST_TMPDIR"; }

# console DSN ARGUMENT...: runs a command in a PHP that has no other extension
console() { DSN=$1 "$PHP" -n -d "extension=$MODULE" "$FIXTURES/jobs.php" "${@:2}"; }

# fixture FILE ARGUMENT...: runs a script in a PHP that also has the system's extensions
fixture() { "$PHP" -d "extension=$MODULE" "$FIXTURES/$1" "${@:2}"; }

runs_a_job() {
    console "$1" push example '{}'
    run -0 console "$1" work --stop-when-empty
    output_matches 'Processed: example'
}

# verifies_the_server DSN
verifies_the_server() {
    run ! console "$1?verify=true" push example '{}'
    output_matches 'certificate'
    runs_a_job "$1?ca=$CERTIFICATE"
    SSL_CERT_FILE=$CERTIFICATE console "$1?verify=true" stats
}

# pushes_in_a_transaction DSN PDO_DSN
pushes_in_a_transaction() {
    run -0 fixture beside_pdo.php "$@"
    [ "$output" = $'direct\ncommitted' ]
}

@test "the module runs a job and serves the dashboard" {
    PHP=$PHP "$BATS_TEST_DIRNAME/check-php-module" "$MODULES"
}

@test "the module needs only glibc 2.34" {
    run -0 objdump --private-headers "$MODULE"
    [ "$(awk '$1 == "NEEDED" && $2 !~ /^ld-linux/ { print $2 }' <<<"$output" | sort | xargs)" = 'libc.so.6 libm.so.6' ]
    [ "$(grep -o 'GLIBC_.*' <<<"$output" | sort -V | tail -n 1)" = GLIBC_2.34 ]
}

@test "the module exports only PHP's entry point" {
    [ "$(nm --dynamic --defined-only --just-symbols "$MODULE")" = get_module ]
}

@test "the module is stripped and hardened" {
    run nm "$MODULE"
    output_matches 'no symbols'
    "$BATS_TEST_DIRNAME/check-hardening" "$MODULE"
}

@test "the archive has the licenses of what the module contains, and the source that the LGPL requires" {
    cd "$SHARED/module/licenses"
    for name in hiredis libevent libpq mariadb-connector-c msgpack-c openssl sqlite zlib; do
        grep -E "^  $name +[0-9]" NOTICE.txt
        [ -s "$name.txt" ]
    done
    grep '^Package: preact ' dashboard.txt
    tar tzf mariadb-connector-c.tar.gz mariadb-connector-c/CMakeLists.txt
}

@test "Redis works over TLS" { verifies_the_server "rediss://$REDIS_ADDRESS"; }

@test "PostgreSQL works over TLS" { verifies_the_server "$POSTGRES"; }

@test "MariaDB or MySQL works over TLS" { verifies_the_server "$MYSQL"; }

# MySQL 8 uses caching_sha2_password, which the distribution's connector loads from a separate file.
@test "MariaDB or MySQL accepts a password" {
    mariadb --no-defaults -S "$(<"$SERVERS/mariadb/socket")" -u jobqueue \
        -e "CREATE USER app IDENTIFIED BY 'secret'; GRANT ALL ON jobqueue.* TO app"
    runs_a_job "${MYSQL/jobqueue@/app:secret@}"
}

@test "a DSN that requires GSSAPI is refused" {
    run ! console "$POSTGRES?gssencmode=require" stats
    output_matches 'GSSAPI support is not compiled in'
}

@test "PostgreSQL's default socket is where distributions put it" {
    run ! console 'postgresql:///jobqueue?port=1' stats
    output_matches '/var/run/postgresql/\.s\.PGSQL\.1'
}

@test "the module works beside pdo_sqlite" { pushes_in_a_transaction sqlite:queue.db sqlite:queue.db; }

@test "the module respects the locks of pdo_sqlite" {
    run -0 fixture sqlite_locks.php
    output_matches '^module: .*locked'
    output_matches '^other process: .*database is locked'
}

@test "the module works beside pdo_pgsql" {
    pushes_in_a_transaction "$POSTGRES?ca=$CERTIFICATE" "pgsql:host=127.0.0.1;port=$(<"$SERVERS/postgres/port");sslmode=require"
}

@test "the module works beside pdo_mysql" {
    pushes_in_a_transaction "$MYSQL?ca=$CERTIFICATE" "mysql:host=127.0.0.1;port=$(<"$SERVERS/mariadb/port");dbname=jobqueue"
}

@test "the module works beside the openssl and curl extensions" {
    run -0 fixture beside_openssl.php "$REDIS_ADDRESS"
    [ "$output" = $'stream: +PONG\ncurl: connected' ]
}
