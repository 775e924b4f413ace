<?php
/* SPDX-License-Identifier: MIT
 *
 * A small application for the PHP samples in the documentation: its tables, functions and job classes.
 */
use JobQueue\{Job, Queue, Worker};

/** Recreates the application's tables in the queue's database. */
function tables(PDO $pdo): PDO
{
    foreach ([
        'orders' => 'id int PRIMARY KEY, total int, paid boolean',
        'invoices' => 'number int, amount int',
        'ledger' => 'invoice int, amount int',
        'payments' => 'id int',
        'job_done' => 'id varchar(128) PRIMARY KEY, done_at timestamp NOT NULL',
    ] as $name => $columns) {
        $pdo->exec("DROP TABLE IF EXISTS $name");
        $pdo->exec("CREATE TABLE $name ($columns)");
    }
    $pdo->exec('INSERT INTO orders VALUES (7, 120, FALSE)');
    return $pdo;
}

function database(string $dsn): PDO
{
    if (str_starts_with($dsn, 'sqlite:')) {
        return new PDO($dsn, options: [PDO::ATTR_TIMEOUT => 10]);
    }
    $url = parse_url($dsn);
    $kind = ['postgresql' => 'pgsql', 'mysql' => 'mysql'][$url['scheme']];
    return new PDO("$kind:host={$url['host']};port={$url['port']};dbname=" . trim($url['path'], '/'), $url['user'], $url['pass'] ?? '');
}

/** Creates a database on the server of $dsn and returns its DSN. */
function create_database(string $dsn): string
{
    $name = 'docs_' . getmypid();
    database($dsn)->exec("CREATE DATABASE $name");
    return preg_replace('#[^/]+$#', $name, $dsn);
}

function deliver(mixed $payload): void {}
function mail_to_support(string $subject, ?string $text): void { $GLOBALS['mails'][] = "$subject: $text"; }

/** Defines the job classes that samples use without declaring them. */
spl_autoload_register(function (string $class): void {
    if ($class === 'SendInvoice') {
        eval('#[JobQueue\AsJob("invoice.send", queue: "mail")] final class SendInvoice {
            public function __construct(private int $invoice, private DateTimeImmutable $due) {}
            public function handle(JobQueue\Job $job): void { echo "invoice $this->invoice\n"; } }');
    }
    if ($class === 'LogTrimmer') {
        eval('final class LogTrimmer { public function __invoke(JobQueue\Job $job, mixed $payload): void { echo "trimmed\n"; } }');
    }
});

function check(bool $condition, string $description): void
{
    if (!$condition) {
        fwrite(STDERR, "assertion failed: $description\n");
        exit(1);
    }
}

/** Runs all waiting jobs in this process and asserts that none failed. */
function run_all(Worker $worker, Queue $queue): void
{
    $worker->run(['mail', 'default'], stopWhenEmpty: true);
    foreach ($queue->jobs(state: 'dead') as $job) {
        check(false, "{$job->name} succeeds, but got: {$job->reason} {$job->lastError['message']}");
    }
    check($worker->counters()['done'] > 0, 'a job has run');
}
