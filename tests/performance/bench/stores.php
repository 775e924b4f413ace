<?php

/* SPDX-License-Identifier: MIT
 *
 * The stores to benchmark. Each class sets up a temporary directory or a private server, creates empty stores in it,
 * and reports the server's own counters.
 */
abstract class Store
{
    public readonly string $directory;

    public function __construct(public readonly string $name, public readonly string $driver, protected string $build)
    {
        $this->directory = rtrim((string) shell_exec('mktemp -d'));
    }

    /* The server's version and durability settings. */
    abstract public function title(): string;
    /* Creates or empties the store with this name and returns its DSN. */
    abstract public function fresh(string $name): string;
    abstract public function drop(string $name): void;
    /* The bytes that the store with this name occupies. Only differences are meaningful. */
    abstract public function bytes(string $name): float;
    /* The address argument of the baseline program. */
    abstract public function baselineAddress(): string;
    abstract public function close(): void;

    /* Does the cleanup that the server would otherwise start in the middle of a measurement. */
    public function vacuum(): void {}

    /* CPU seconds used by the server, or null if there is no server. */
    public function cpu(): ?float
    {
        return null;
    }

    /* The server's processes. */
    public function pids(): array
    {
        return [];
    }

    /* The number of write transactions so far, or null if the store does not count them. */
    public function transactions(string $dsn): ?float
    {
        return null;
    }
}

final class SqliteStore extends Store
{
    public function title(): string
    {
        return 'SQLite ' .
            strtok((string) shell_exec('sqlite3 --version 2>/dev/null'), ' ') .
            ', WAL, synchronous=FULL';
    }

    public function fresh(string $name): string
    {
        $this->drop($name);
        return "sqlite:$this->directory/$name.db";
    }

    public function drop(string $name): void
    {
        array_map(unlink(...), glob("$this->directory/$name.db*"));
    }

    public function bytes(string $name): float
    {
        $sql =
            'SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, ' .
            'pragma_page_size';
        return (float) shell_exec(
            'sqlite3 ' . escapeshellarg("$this->directory/$name.db") . ' ' . escapeshellarg($sql),
        );
    }

    public function baselineAddress(): string
    {
        return "$this->directory/baseline.db";
    }

    /* Reads the commit counter from the header of SQLite's -shm file. SQLite deletes that file when
     * the last connection closes, so some process must keep the database open between two
     * readings. */
    public function transactions(string $dsn): ?float
    {
        return unpack('L', (string) file_get_contents(substr($dsn, 7) . '-shm', false, null, 8, 4))[1];
    }

    public function close(): void
    {
        array_map(unlink(...), glob("$this->directory/*"));
        rmdir($this->directory);
    }
}

/* A private server started by tools/server. It exits with this process. */
abstract class Server extends Store
{
    protected const KIND = '';
    protected const ARGUMENTS = [];
    protected string $address;
    public readonly int $port;
    protected int $pid;

    public function __construct(string $name, string $driver, string $build)
    {
        parent::__construct($name, $driver, $build);
        $this->address = $this->tool(
            'start',
            static::KIND,
            $this->directory,
            '--owner',
            (string) getmypid(),
            ...static::ARGUMENTS,
        );
        $this->port = (int) file_get_contents("$this->directory/port");
        $this->pid = (int) strtok((string) file_get_contents("$this->directory/pid"), ' ');
    }

    /*
     * The number of commands or statements that the server has executed. Call trackCommands(true) before clients
     * connect.
     */
    abstract public function commands(): float;

    public function trackCommands(bool $on): void {}

    protected function tool(string ...$arguments): string
    {
        return $this->command(dirname(__DIR__, 3) . '/tools/server', ...$arguments);
    }

    protected function command(string ...$command): string
    {
        exec(implode(' ', array_map(escapeshellarg(...), $command)), $lines, $status);
        if ($status !== 0) {
            throw new RuntimeException("$command[0] exited with status $status");
        }
        return trim(implode("\n", $lines));
    }

    public function cpu(): ?float
    {
        return Proc::totalCpu($this->pid);
    }

    /* Counts the established TCP connections (state 01) whose local port is the server's. */
    public function connections(): int
    {
        return preg_match_all(sprintf('/^ *\d+: \w+:%04X \S+ 01 /m', $this->port), file_get_contents('/proc/net/tcp'));
    }

    public function pids(): array
    {
        return [$this->pid, ...Proc::children($this->pid)];
    }

    public function close(): void
    {
        $this->tool('remove', $this->directory);
    }
}

class RedisStore extends Server
{
    protected const KIND = 'redis';
    private array $databases = [];

    public function title(): string
    {
        preg_match('/^redis_version:(\S+)/m', $this->query('INFO', 'server'), $m);
        return "Redis $m[1], no append-only file";
    }

    /* Each name gets its own database number. The baseline uses database 0. */
    public function fresh(string $name): string
    {
        $this->drop($name);
        return "$this->address/" . $this->database($name);
    }

    private function database(string $name): int
    {
        return $this->databases[$name] ??= count($this->databases) + 1;
    }

    public function drop(string $name): void
    {
        $this->query('-n', (string) $this->database($name), 'FLUSHDB', 'SYNC');
    }

    public function bytes(string $name): float
    {
        return $this->info('memory', 'used_memory');
    }

    public function baselineAddress(): string
    {
        return "127.0.0.1:$this->port";
    }

    /* Switches the append-only file, which Redis syncs once per second, on or off. */
    public function appendOnly(bool $on): void
    {
        $this->query('CONFIG', 'SET', 'appendonly', $on ? 'yes' : 'no');
        for (
            $end = microtime(true) + 20;
            $on && $this->info('persistence', 'aof_rewrite_in_progress') && microtime(true) < $end;

        ) {
            usleep(20_000);
        }
    }

    public function commands(): float
    {
        return $this->info('stats', 'total_commands_processed');
    }

    public function info(string $section, string $name): float
    {
        return preg_match("/^$name:(\S+)/m", $this->query('INFO', $section), $m) ? (float) $m[1] : 0;
    }

    protected function query(string ...$arguments): string
    {
        return $this->command('redis-cli', '-e', '-p', "$this->port", ...$arguments);
    }
}

final class RedisClusterNode extends RedisStore
{
    protected const ARGUMENTS = ['--', '--cluster-enabled', 'yes'];

    /* Forms a cluster in which the nodes have equally many slots, and returns its DSN. */
    public static function join(array $nodes): string
    {
        $addresses = array_map(fn(self $node) => "127.0.0.1:$node->port", $nodes);
        $nodes[0]->command('redis-cli', '--cluster-yes', '--cluster', 'create', ...$addresses);
        $isReady = fn(self $node) => str_contains($node->query('CLUSTER', 'INFO'), 'cluster_state:ok');
        for ($deadline = time() + 30; array_filter($nodes, $isReady) !== $nodes; usleep(100_000)) {
            if (time() > $deadline) {
                throw new RuntimeException('the Redis Cluster was not ready within 30 s');
            }
        }
        return 'redis-cluster://' . implode(',', $addresses);
    }
}

final class PostgresStore extends Server
{
    protected const KIND = 'postgres';
    protected const ARGUMENTS = [
        '--durable',
        '--',
        '-c',
        'shared_buffers=256MB',
        '-c',
        'max_wal_size=2GB',
        '-c',
        'max_connections=250',
        '-c',
        'shared_preload_libraries=pg_stat_statements',
        '-c',
        'pg_stat_statements.track=none',
    ];

    public function title(): string
    {
        return 'PostgreSQL ' . strtok($this->query('SHOW server_version'), ' ') . ', fsync and synchronous_commit on';
    }

    public function fresh(string $name): string
    {
        $this->drop($name);
        return "$this->address?schema=bench_$name";
    }

    public function drop(string $name): void
    {
        $this->query("SET client_min_messages = warning; DROP SCHEMA IF EXISTS bench_$name CASCADE");
    }

    public function bytes(string $name): float
    {
        return (float) $this->query("SELECT sum(pg_total_relation_size(oid)) FROM pg_class
            WHERE relkind = 'r' AND relnamespace = 'bench_$name'::regnamespace");
    }

    public function baselineAddress(): string
    {
        return $this->address;
    }

    public function trackCommands(bool $on): void
    {
        $this->query(
            $on
                ? "CREATE EXTENSION pg_stat_statements; ALTER ROLE CURRENT_USER SET pg_stat_statements.track = 'top'"
                : 'DROP EXTENSION pg_stat_statements; ALTER ROLE CURRENT_USER RESET pg_stat_statements.track',
        );
    }

    public function commands(): float
    {
        return (float) $this->query('SELECT sum(calls) FROM pg_stat_statements');
    }

    public function vacuum(): void
    {
        $this->query('VACUUM ANALYZE');
    }

    public function analyze(): void
    {
        $this->query('ANALYZE');
    }

    public function setAutovacuum(bool $on): void
    {
        $this->query('ALTER SYSTEM SET autovacuum = ' . ($on ? 'on' : 'off'));
        $this->query('SELECT pg_reload_conf()');
    }

    /* Delays each flush of the log, as a slow disk would. Concurrent commits still share a flush. */
    public function setCommitDelay(int $microseconds): void
    {
        $this->query("ALTER SYSTEM SET commit_delay = $microseconds");
        $this->query('ALTER SYSTEM SET commit_siblings = 0');
        $this->query('SELECT pg_reload_conf()');
    }

    /* Returns the next transaction id, which grows by one with each write transaction. The query
     * itself takes no id, so it does not affect the count. */
    public function transactions(string $dsn): ?float
    {
        return (float) $this->query('SELECT pg_snapshot_xmax(pg_current_snapshot())');
    }

    /* Opens a transaction with a snapshot in another session. Closing the returned pipes ends it. */
    public function openTransaction(): array
    {
        $process = proc_open([$this->psql(), '-qXAt', $this->address], [['pipe', 'r'], ['pipe', 'w']], $pipes);
        fwrite($pipes[0], "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_current_xact_id();\n");
        fgets($pipes[1]);
        return [$process, $pipes];
    }

    private function query(string $sql): string
    {
        return $this->command($this->psql(), '-qXAt', $this->address, '-c', $sql);
    }

    private function psql(): string
    {
        return trim((string) shell_exec('command -v psql')) ?: glob('/usr/lib/postgresql/*/bin/psql')[0];
    }
}

final class MariadbStore extends Server
{
    protected const KIND = 'mariadb';
    protected const ARGUMENTS = [
        '--durable',
        '--',
        '--innodb-buffer-pool-size=512M',
        '--innodb-log-file-size=512M',
        '--max-connections=250',
    ];

    public function title(): string
    {
        $version = $this->query('SELECT version()');
        $product = str_contains($version, 'MariaDB') ? 'MariaDB' : 'MySQL';
        return "$product " . strtok($version, '-') . ', innodb_flush_log_at_trx_commit=1';
    }

    public function fresh(string $name): string
    {
        $this->drop($name);
        $this->query("CREATE DATABASE bench_$name");
        return preg_replace('~/[^/]*$~', "/bench_$name", $this->address);
    }

    public function drop(string $name): void
    {
        $this->query("DROP DATABASE IF EXISTS bench_$name");
    }

    /* Counts pages in the buffer pool, which holds the whole store. The files grow in steps of megabytes. */
    public function bytes(string $name): float
    {
        return (float) $this->query("SELECT count(*) * @@innodb_page_size FROM information_schema.innodb_buffer_page
            WHERE space IN (SELECT space FROM information_schema.innodb_sys_tablespaces
                WHERE name LIKE 'bench_$name/%')");
    }

    public function baselineAddress(): string
    {
        return "127.0.0.1:$this->port:jobqueue:jobqueue";
    }

    public function commands(): float
    {
        return (float) explode("\t", $this->query("SHOW GLOBAL STATUS LIKE 'Questions'"))[1];
    }

    private function query(string $sql): string
    {
        return $this->command(
            'mariadb',
            '--no-defaults',
            '-S',
            "$this->directory/socket.mariadb",
            '-u',
            'jobqueue',
            '-N',
            '-e',
            $sql,
        );
    }
}
