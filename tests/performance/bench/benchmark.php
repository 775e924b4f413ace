<?php

/* SPDX-License-Identifier: MIT
 *
 * The base class of the benchmarks, with helpers that start subprocesses and inspect them through /proc and strace.
 *
 * The ledger is a file in which the workers record their measurements. To drain a queue is to run
 * all its jobs. A baseline is a minimal hand-written queue on the same store (baseline.h).
 */

/* A running subprocess. An interactive one has pipes for its standard input and output. */
final class Subprocess
{
    private $process;
    public readonly int $pid;
    private array $pipes = [];

    public function __construct(array $command, bool $interactive)
    {
        $null = ['file', '/dev/null', 'r+'];
        $this->process = proc_open(
            $command,
            $interactive ? [['pipe', 'r'], ['pipe', 'w']] : [$null, $null],
            $this->pipes,
        );
        $this->pid = proc_get_status($this->process)['pid'];
    }

    /* Closes the process's input, which makes an interactive process exit, and waits for it. */
    public function closeInput(): void
    {
        fclose($this->pipes[0]);
        proc_close($this->process);
    }

    public function line(): string
    {
        return trim((string) fgets($this->pipes[1]));
    }

    public function send(string $line): void
    {
        fwrite($this->pipes[0], "$line\n");
    }

    /* Sends an empty line and returns the reply. */
    public function ask(): string
    {
        $this->send('');
        return $this->line();
    }

    public function isRunning(): bool
    {
        return proc_get_status($this->process)['running'];
    }

    public function signal(int $signal): void
    {
        proc_terminate($this->process, $signal);
    }

    public function await(): void
    {
        while ($this->isRunning()) {
            usleep(5_000);
        }
        proc_close($this->process);
    }

    public function stop(): void
    {
        $this->signal(15); /* SIGTERM */
        $this->await();
    }

    /* Returns the pids of a worker's master (supervisor), dispatcher (store client) and children, in that order. */
    public function pids(): array
    {
        return [$this->pid, ...Proc::children($this->pid)];
    }
}

/* A running delay_proxy.c in front of a server. */
final class Proxy
{
    private Subprocess $process;
    public readonly int $port;

    public function __construct(string $build, private Server $server, int $oneWayMicroseconds)
    {
        $this->process = new Subprocess(
            ["$build/tests/performance/bench/delay_proxy", "$server->port", "$oneWayMicroseconds"],
            interactive: true,
        );
        $this->port = (int) $this->process->line() ?: throw new RuntimeException('delay_proxy did not start');
    }

    /* Changes a DSN of the server so that it connects through the proxy. */
    public function dsn(string $dsn): string
    {
        return str_replace(":{$this->server->port}", ":$this->port", $dsn);
    }

    public function roundTrips(): int
    {
        return (int) $this->process->ask();
    }

    public function close(): void
    {
        $this->process->closeInput();
    }
}

final class Proc
{
    public static function children(int $pid): array
    {
        $text = trim((string) @file_get_contents("/proc/$pid/task/$pid/children"));
        return $text === '' ? [] : array_map('intval', explode(' ', $text));
    }

    /* CPU seconds of a running single-threaded process and its descendants. */
    public static function treeCpu(int $pid): float
    {
        $ns = (float) strtok((string) @file_get_contents("/proc/$pid/schedstat"), ' ');
        return $ns / 1e9 + array_sum(array_map(self::treeCpu(...), self::children($pid)));
    }

    /* CPU seconds of a process and its descendants, including threads and processes that have exited. Linux rounds
     * the total of the exited processes to 10 ms. The rest is exact. */
    public static function totalCpu(int $pid): float
    {
        $stat = (string) @file_get_contents("/proc/$pid/stat");
        $fields = explode(' ', substr($stat, (int) strrpos($stat, ')') + 2));
        $exited = array_sum(array_slice($fields, 13, 2)) / 100; /* cutime and cstime, in ticks */
        return self::cpuClock($pid) + $exited + array_sum(array_map(self::totalCpu(...), self::children($pid)));
    }

    /* /proc has exact times only for threads that still run. */
    private static function cpuClock(int $pid): float
    {
        static $libc;
        $libc ??= FFI::cdef('int clock_getcpuclockid(int, int *); int clock_gettime(int, long *);');
        [$clock, $time] = [$libc->new('int[1]'), $libc->new('long[2]')];
        $isRunning = $libc->clock_getcpuclockid($pid, $clock) === 0 && $libc->clock_gettime($clock[0], $time) === 0;
        return $isRunning ? $time[0] + $time[1] / 1e9 : 0;
    }

    /* CPU seconds of all exited descendants of this process. */
    public static function exitedCpu(): float
    {
        $r = getrusage(1); /* RUSAGE_CHILDREN */
        return $r['ru_utime.tv_sec'] + $r['ru_stime.tv_sec'] + ($r['ru_utime.tv_usec'] + $r['ru_stime.tv_usec']) / 1e6;
    }

    /* Returns the proportional memory of workers or servers with all their processes, in megabytes. */
    public static function totalMemory(array $programs): float
    {
        $pids = array_merge(...array_map(fn(Subprocess|Server $program) => $program->pids(), $programs));
        return array_sum(array_map(fn(int $pid) => self::memory($pid)['proportional'], $pids));
    }

    /* Returns the private, anonymous and proportional (PSS) memory of a process, in megabytes. */
    public static function memory(int $pid): array
    {
        preg_match_all('/^(\w+):\s+(\d+) kB/m', file_get_contents("/proc/$pid/smaps_rollup"), $m);
        $kb = array_combine($m[1], array_map('intval', $m[2]));
        return [
            'private' => ($kb['Private_Clean'] + $kb['Private_Dirty']) / 1024,
            'anonymous' => $kb['Anonymous'] / 1024,
            'proportional' => $kb['Pss'] / 1024,
        ];
    }
}

abstract class Benchmark
{
    /** @var array<string, list<float>> */
    private array $results = [];
    protected string $ledger;
    protected string $trace;
    private string $binaries;

    public function __construct(protected string $build, protected Store $store, protected bool $quick)
    {
        $this->ledger = "$build/bench/ledger";
        $this->trace = "$build/bench/strace";
        $this->useBuild("$build/bench/lib");
    }

    /* Selects the directory with the library, the PHP extension and the Python package to measure. */
    protected function useBuild(string $directory): void
    {
        $this->binaries = $directory;
        putenv("LD_LIBRARY_PATH=$directory");
    }

    /** @return array<string, list<float>> */
    public function results(): array
    {
        return $this->results;
    }

    protected function record(string $name, float $value): void
    {
        $this->results[$name][] = $value;
    }

    protected function log(string $text): void
    {
        fwrite(STDERR, "bench: {$this->store->name}: $text\n");
    }

    protected function scaled(int $n): int
    {
        return $this->quick ? intdiv($n, 10) : $n;
    }

    /* Yields three repetitions, and up to two more while the time limit lasts. With --quick, yields two. */
    protected function repetitions(float $seconds): Generator
    {
        for (
            $i = 1, $end = microtime(true) + $seconds;
            $i <= ($this->quick ? 2 : 5) && ($i <= 3 || microtime(true) < $end);
            $i++
        ) {
            yield $i;
        }
    }

    /* Returns the DSN of an empty store, and clears the ledger in which the workers record their jobs. */
    protected function fresh(string $name = 'queue'): string
    {
        @unlink($this->ledger);
        return $this->store->fresh($name);
    }

    /* Returns the DSN of a new store with that many ready jobs. */
    protected function backlog(int $jobs): string
    {
        $this->call('push_backlog', $dsn = $this->fresh(), $jobs, '{}');
        return $dsn;
    }

    protected function ledger(): array
    {
        return is_file($this->ledger) ? file($this->ledger, FILE_IGNORE_NEW_LINES) : [];
    }

    protected function awaitLedgerLines(int $lines, float $seconds): void
    {
        for ($end = microtime(true) + $seconds; count($this->ledger()) < $lines; usleep(5_000)) {
            if (microtime(true) > $end) {
                throw new RuntimeException("fewer than $lines jobs were started in $seconds s");
            }
        }
    }

    /* ---- processes ------------------------------------------------------------------------------ */

    /* Returns the command that runs a PHP script with the extension. */
    protected function php(string $path, bool $opcache = false, bool $extension = true): array
    {
        return [
            PHP_BINARY,
            ...$extension ? ['-d', "extension=$this->binaries/jobqueue.so"] : [],
            ...$opcache ? ['-dopcache.enable_cli=1', '-dopcache.file_update_protection=0'] : [],
            $path,
        ];
    }

    /* Returns the command that runs a Python script of this directory. Bytecode is cached outside the source tree. */
    protected function python(string $script, ?string $interpreter = null): array
    {
        return [
            'env',
            "PYTHONPATH=$this->binaries/python",
            'PYTHONDONTWRITEBYTECODE=',
            "PYTHONPYCACHEPREFIX=$this->build/bench/bytecode",
            $interpreter ?? (getenv('PYTHON') ?: 'python3'),
            __DIR__ . "/$script",
        ];
    }

    private function command(string $function, array $arguments): array
    {
        $program = match (true) {
            str_starts_with($function, 'python_') => [...$this->python('python_subprocess.py'), substr($function, 7)],
            $function === 'bare' => [PHP_BINARY, __DIR__ . '/subprocess.php', $function],
            default => [...$this->php(__DIR__ . '/subprocess.php'), $function],
        };
        return [...$program, ...array_map(strval(...), $arguments)];
    }

    protected function start(string $function, mixed ...$arguments): Subprocess
    {
        return new Subprocess($this->command($function, $arguments), interactive: false);
    }

    protected function startInteractive(string $function, mixed ...$arguments): Subprocess
    {
        $subprocess = new Subprocess($this->command($function, $arguments), interactive: true);
        if ($subprocess->line() !== 'open') {
            throw new RuntimeException("$function did not start");
        }
        return $subprocess;
    }

    /* Returns the millions of instructions of a script's request for /nothing. $environment is a command that sets
     * variables. */
    protected function countInstructions(string $script, array $environment, bool $extension): float
    {
        $php = $this->php($script, opcache: true, extension: $extension);
        return $this->execute([...$environment, ...$this->python('request_instructions.py'), ...$php]) / 1e6;
    }

    /* Starts a worker and waits until all its processes are idle. */
    protected function serve(string $dsn, int $processes = 1): Subprocess
    {
        $this->call('push_paced', $dsn, 1, 0);
        $this->call('drain', $dsn, 1, 0, '/dev/null');
        $worker = $this->start('serve', $dsn, $this->ledger, $processes);
        for (
            $end = microtime(true) + 10;
            count($worker->pids()) < $processes + 2 /* master, dispatcher */ && microtime(true) < $end;

        ) {
            usleep(5_000);
        }
        usleep(300_000);
        return $worker;
    }

    /* Runs a function of subprocess.php in a new process and returns its result. */
    protected function call(string $function, mixed ...$arguments): array
    {
        return $this->finish($function, $this->command($function, $arguments));
    }

    /* Like call(), under strace. */
    protected function traced(string $function, mixed ...$arguments): array
    {
        return $this->finish($function, [
            'strace',
            '-f',
            '-qq',
            '-yy',
            '-o',
            $this->trace,
            ...$this->command($function, $arguments),
        ]);
    }

    protected function trace(string $file, array $pids, array $options = []): Subprocess
    {
        $each = array_merge(...array_map(fn($pid) => ['-p', "$pid"], $pids));
        $strace = new Subprocess(
            ['strace', '-f', '-qq', '-yy', '-o', $file, ...$options, ...$each],
            interactive: false,
        );
        usleep(500_000);
        return $strace;
    }

    /* Runs a command and returns its output. */
    protected function execute(array $command): string
    {
        exec($line = implode(' ', array_map(escapeshellarg(...), $command)), $output, $status);
        if ($status !== 0) {
            throw new RuntimeException("$line exited with status $status:\n" . implode("\n", $output));
        }
        return implode("\n", $output);
    }

    private function finish(string $function, array $command): array
    {
        $process = proc_open($command, [['file', '/dev/null', 'r'], ['pipe', 'w']], $pipes);
        $out = stream_get_contents($pipes[1]);
        $status = proc_close($process);
        $result = json_decode(trim((string) strrchr("\n" . trim($out), "\n")), true);
        if ($status !== 0 || !is_array($result) || ($result['code'] ?? 0) !== 0) {
            throw new RuntimeException("$function exited with status $status: $out");
        }
        return $result;
    }

    /* Drains the queue; a maxJobs of 0 means no limit. Returns the jobs per second, measured from
     * the start of the first job to the start of the last, and the CPU seconds of the worker. */
    protected function timeDrain(
        string $dsn,
        int $processes,
        int $maxJobs,
        int $minExpected,
        string $function = 'drain',
    ): array {
        @unlink($this->ledger);
        $before = Proc::exitedCpu();
        $this->call($function, $dsn, $processes, $maxJobs, $this->ledger);
        $cpu = Proc::exitedCpu() - $before;
        $rows = array_map(fn($line) => array_map('intval', explode(' ', $line)), $this->ledger());
        $count = array_sum(array_column($rows, 2));
        if ($count < $minExpected) {
            throw new RuntimeException("$count of $minExpected jobs were run");
        }
        $span = max(array_column($rows, 1)) - min(array_column($rows, 0));
        return [(($count - 1) / $span) * 1e9, $cpu];
    }

    /* From the first start in the ledger to the last end. */
    protected function stepsPerSecond(int $jobs, int $stepsPerJob): float
    {
        $this->awaitLedgerLines($jobs, 0);
        $times = array_map(intval(...), explode(' ', implode(' ', $this->ledger())));
        return ($jobs * $stepsPerJob * 1e9) / (max($times) - min($times));
    }

    /* Returns the seconds that Python takes to push the jobs in bulk, divided equally among the queues. */
    protected function timePush(string $dsn, int $jobs, array $queues, array $options = []): float
    {
        return $this->call(
            'python_time_push',
            $dsn,
            $jobs,
            implode(',', $queues),
            json_encode((object) $options),
        )['seconds'];
    }

    /*
     * Runs a Python worker until its queues are empty. Returns its 'attempts', and its 'seconds' including start and
     * shutdown.
     */
    protected function timeWorker(string $dsn, string $handler, array $queues, array $options = []): array
    {
        return $this->call('python_time_worker', $dsn, $handler, implode(',', $queues), json_encode((object) $options));
    }

    /* ---- baselines ------------------------------------------------------------------------------- */

    /* Runs phases of the baseline program and returns its measurements. */
    protected function baseline(string ...$phases): array
    {
        $program = "$this->build/tests/performance/bench/baselines/baseline_{$this->store->driver}";
        $command = [$program, $this->store->baselineAddress(), (string) $this->scaled(100_000), ...$phases];
        exec(implode(' ', array_map(escapeshellarg(...), $command)), $lines, $status);
        if ($status !== 0) {
            throw new RuntimeException("baseline_{$this->store->driver} exited with status $status");
        }
        preg_match_all('/^(\w+) ([\d.eE+-]+)/m', implode("\n", $lines), $m);
        return array_combine($m[1], array_map(floatval(...), $m[2]));
    }

    protected function recordBaseline(string ...$phases): void
    {
        foreach ($this->baseline(...$phases) as $name => $value) {
            $this->record("baseline_$name", $value);
        }
    }

    /* ---- strace output --------------------------------------------------------------------------- */

    /* Counts system calls and round trips. A round trip is a write to a TCP socket followed by a read. */
    protected function calls(): array
    {
        $counts = ['all' => 0, 'trips' => 0];
        $sent = [];
        foreach (new SplFileObject($this->trace) as $line) {
            if (!preg_match('/^(\d+) +(\w+)\((\d+)?(<TCP(?:v6)?:)?/', $line, $m)) {
                continue;
            }
            $counts['all']++;
            if (!isset($m[4])) {
                continue;
            }
            $socket = "$m[1] $m[3]";
            if (in_array($m[2], ['write', 'writev', 'sendto', 'sendmsg'], true)) {
                $sent[$socket] = true;
            } elseif (in_array($m[2], ['read', 'readv', 'recvfrom', 'recvmsg'], true)) {
                $counts['trips'] += isset($sent[$socket]) ? 1 : 0;
                unset($sent[$socket]);
            }
        }
        return $counts;
    }

    /* Counts the syncs of the store's log in a trace, excluding those caused by SQLite checkpoints. */
    protected function syncs(string $file): int
    {
        $count = 0;
        foreach (new SplFileObject($file) as $line) {
            $count += match (
                preg_match('~^\d+ +f(?:data)?sync\(\d+<[^>]*?(-wal|pg_wal/[0-9A-F]+|ib_logfile\d+|\.db)>~', $line, $m)
                    ? $m[1]
                    : ''
            ) {
                '' => 0,
                /* Only a checkpoint syncs the database file. It also syncs the log twice, so
                 * subtract those two syncs. */
                '.db' => -2,
                default => 1,
            };
        }
        return $count;
    }
}
