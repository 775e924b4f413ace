<?php

// The settings of jobqueue's connections, workers and dashboard. Durations are in seconds.

return [
    // The connections of config/queue.php that use jobqueue. List the QUEUE_CONNECTION of production.
    // Run their earlier jobs with: php artisan queue:work NAME-old
    // Emptying this list keeps the store if QUEUE_CONNECTION is in it. Before any other change, set "store".
    'replaces' => [],

    // Where jobs are kept. null is the database or Redis connection of the replaced queue, or else of the default one.
    // "database" and "redis" use the default connection in config/database.php, and
    // "database:NAME" and "redis:NAME" another one. "sqlite" is the file database/jobqueue.sqlite.
    // The jobs of an SQLite connection are in a file next to its database, such as database.sqlite-jobqueue.
    'store' => env('JOBQUEUE_STORE'),

    // A connection string, such as redis://host:6379/2. If set, it is used instead of "store".
    'dsn' => env('JOBQUEUE_DSN'),

    // Options of the store's connection.
    'options' => [
        // PostgreSQL's schema for the jobs, by default "jobqueue". Each application in a database needs its own.
        'schema' => env('JOBQUEUE_SCHEMA') ?: null,
    ],

    // The queue of jobs that name none. A replaced connection keeps its own.
    'queue' => 'default',

    // true and false have Laravel's meaning. With null, a job on Redis is held until the open database transactions
    // have ended, even in a rollback. If the store is a database connection, a dispatch joins its transaction.
    'after_commit' => null,

    // The pools of processes that "php artisan jobqueue:start" runs. These values are those of one "queue:work".
    // Copy the number and the options of your present workers. More processes run jobs in parallel, which is safe only
    // if your jobs expect it. On SQLite, such jobs can fail with "database is locked".
    'pools' => [
        'default' => [
            'queues' => null, // such as ['high', 'default']; null is the connection's default queue
            'processes' => 1,
            'tries' => 1,
            'timeout' => 60,
        ],
    ],

    // Changes to the pools in one environment. An entry may also add a pool, or turn one off with false.
    'environments' => [
        // 'production' => ['default' => ['processes' => 2, 'max_processes' => 10]],
    ],

    // Limits across all workers. A "quota" is what the jobs that a queue or group starts in "per" seconds may cost
    // together. A job gets its cost from #[Cost], withCost() or queueCost().
    'limits' => [
        // ['queue' => 'default', 'group' => 'shop:*', 'concurrency' => 2, 'rate' => 100, 'per' => 60],
        // ['queue' => 'default', 'name' => App\Jobs\BuildReport::class, 'concurrency' => 2],
        // ['queue' => 'llm', 'rate' => 500, 'quota' => 200_000, 'per' => 60],
        // ['queue' => 'llm', 'group' => 'free:*', 'quota' => 50_000, 'per' => 86_400],
    ],

    // Megabytes for the summaries of the last week's completed jobs, in all queues. 32 holds about 50,000 or more.
    'history_size' => 32,

    // How long a completed job is kept in full. With 0, the dashboard still lists the summaries of recent jobs.
    'keep_done' => 0,

    // How long the dashboard keeps a failed job. With null, a job that failed_jobs can replace is kept for a week, and
    // any other until you retry or delete it. On Redis, the former take up to 32 MB or a tenth of maxmemory. Seconds
    // apply to all failed and cancelled jobs, whatever their size, and 0 keeps them all.
    'keep_dead' => null,

    // Whether the last lines that a job logs are stored with each attempt.
    'job_log' => true,

    // The log channels to store besides the default one. Lines that pass through a buffering or custom handler are
    // left out, because it might redact them. To store such lines of the default channel, list it here too.
    'job_log_channels' => [],

    // The comma-separated keys of JobQueue\Secret. The first one encrypts. ShouldBeEncrypted does not use them.
    'secret_keys' => env('JOBQUEUE_KEYS'),

    // JobQueue\Laravel\Events\LongWaitDetected is raised when a job has waited this long for a worker. 0 turns it off.
    'long_wait' => 60,

    // Outside the local environment, users need the gates "viewJobQueue" and "changeJobQueue".
    'dashboard' => [
        'path' => 'jobqueue', // null removes the route
        'domain' => null,
        'middleware' => [], // runs after the "web" group, such as ['auth']
        'hide_payloads' => false,
        'log_channel' => null, // receives a line for each change; null is the default channel
    ],
];
