<?php

/* SPDX-License-Identifier: MIT
 *
 * The entry point of ./dev bench [GROUP] [STORE...] [OPTION...]. Runs the benchmarks and compares each result with
 * its entry in TARGETS. doc/internals/performance.md has the results and the method.
 *
 *     --json, --markdown  select the output format
 *     --quick             uses a tenth of the jobs, to check that the benchmarks work
 *     --against=TREE      compares this build with the one in another source tree
 *
 * In TARGETS, to drain is to run all jobs of a queue. A baseline is a minimal hand-written queue on
 * the same store (baseline.h). An aged store holds many old jobs. Tracked and kept jobs stay in the
 * store after they complete.
 */
require __DIR__ . '/benchmark.php';
require __DIR__ . '/results.php';
require __DIR__ . '/stores.php';
require __DIR__ . '/groups/throughput.php';
require __DIR__ . '/groups/scheduling.php';
require __DIR__ . '/laravel_application.php';
require __DIR__ . '/groups/laravel.php';
require __DIR__ . '/application_benchmark.php';
require __DIR__ . '/groups/applications.php';
require __DIR__ . '/groups/mail.php';
require __DIR__ . '/groups/celery.php';
require __DIR__ . '/groups/peers.php';
require __DIR__ . '/production_site.php';
require __DIR__ . '/groups/production.php';
require __DIR__ . '/everyday_site.php';
require __DIR__ . '/groups/everyday.php';
require __DIR__ . '/groups/commits.php';
require __DIR__ . '/groups/features.php';
require __DIR__ . '/groups/limits.php';
require __DIR__ . '/groups/quotas.php';
require __DIR__ . '/groups/tokens.php';
require __DIR__ . '/groups/capacity.php';
require __DIR__ . '/groups/bulk_actions.php';
require __DIR__ . '/groups/queues.php';
require __DIR__ . '/groups/store_workloads.php';
require __DIR__ . '/groups/orchestration.php';
require __DIR__ . '/groups/steps.php';
require __DIR__ . '/dashboard_client.php';
require __DIR__ . '/groups/dashboard.php';
require __DIR__ . '/compare_builds.php';

const OPTIONS = ['--json', '--markdown', '--quick', '--against'];
/* Groups of measurements that can be selected by name. */
const GROUPS = [
    'peers' => Peers::class,
    'celery' => Celery::class,
    'production' => Production::class,
    'everyday' => Everyday::class,
    'commits' => Commits::class,
    'throughput' => Throughput::class,
    'scheduling' => Scheduling::class,
    'laravel' => Laravel::class,
    'mail' => Mail::class,
    'applications' => Applications::class,
    'features' => Features::class,
    'limits' => Limits::class,
    'quotas' => Quotas::class,
    'tokens' => Tokens::class,
    'capacity' => Capacity::class,
    'bulk' => BulkActions::class,
    'queues' => Queues::class,
    'stores' => StoreWorkloads::class,
    'orchestration' => Orchestration::class,
    'steps' => Steps::class,
    'dashboard' => Dashboard::class,
];
/* These take minutes on each store, so they run only if they are named. */
const OPTIONAL_GROUPS = [Quotas::class, Tokens::class];
/* name => [class, driver name] */
const STORES = [
    'sqlite' => [SqliteStore::class, 'sqlite'],
    'redis' => [RedisStore::class, 'redis'],
    'postgres' => [PostgresStore::class, 'pgsql'],
    'mariadb' => [MariadbStore::class, 'mysql'],
];
/* measurement => [description, unit, baseline measurement, comparison, target or one per entry of STORES].
 * A comparison that ends in "ratio" applies to the measurement divided by its baseline. Rows without a target are
 * informational. */
const TARGETS = [
    'against_laravel' => ['Laravel, 5 ms jobs, against queue:work', '/s', 'peer_laravel', null, null],
    'mail_rate' => ['Laravel, mail jobs, against queue:work', '/s', 'polling_mail_rate', null, null],
    'mail_memory' => ['Laravel, mail jobs: memory of eight processes', 'MB', 'polling_mail_memory', null, null],
    'mail_wait' => ['Laravel, p95 wait, against --sleep=0.1', 'ms', 'polling_mail_wait', null, null],
    'mail_wait_against_blocking' => ['Laravel, p95 wait, against block_for', 'ms', 'blocking_mail_wait', null, null],
    'against_messenger' => ['Symfony, 5 ms jobs, against messenger:consume', '/s', 'peer_messenger', null, null],
    'against_celery_early' => ['Celery, 5 ms tasks, against solo workers', '/s', 'peer_celery_early', null, null],
    'against_celery_late' => ['Celery, 5 ms tasks, with acks_late', '/s', 'peer_celery_late', '>= ratio', 1.7],
    'against_celery_events' => ['Celery, 5 ms tasks, both send events', '/s', 'peer_celery_events', null, null],
    'against_celery_threads' => ['Celery, memory of a pool of threads', 'MB', 'peer_celery_threads', '<= ratio', 1.25],
    'against_bullmq' => ['empty jobs, against BullMQ', '/s', 'peer_bullmq', '>= ratio', 5],
    'against_graphile' => ['empty jobs, against graphile-worker', '/s', 'peer_graphile', '>= ratio', 1.5],
    'against_dbos' => ['steps of eight jobs at a time, against DBOS', '/s', 'peer_dbos', '>= ratio', 2],
    'against_dbosAsync' => ['steps of 100 async jobs at 1 ms, against DBOS', '/s', 'peer_dbosAsync', '>= ratio', 2],
    'jobqueue_first_plain_cpu' => ['first dispatch, plain: server CPU', 'ms', 'stock_first_plain_cpu', '<= ratio', 4],
    'jobqueue_first_delayed_cpu' => [
        'first dispatch, delayed: server CPU',
        'ms',
        'stock_first_delayed_cpu',
        '<= ratio',
        4,
    ],
    'jobqueue_first_transaction_cpu' => [
        'first dispatch, in a transaction: server CPU',
        'ms',
        'stock_first_transaction_cpu',
        '<= ratio',
        4,
    ],
    'jobqueue_10_plain_cpu' => [
        'plain job, 10 workers, against stock: server CPU',
        'ms',
        'stock_10_plain_cpu',
        '<= ratio',
        [null, null, 2.1, 3.0],
    ],
    'jobqueue_10_grouped_cpu' => [
        'grouped job, 10 workers, against stock: server CPU',
        'ms',
        'stock_10_plain_cpu',
        '<= ratio',
        [null, null, 4.6, null],
    ],
    'jobqueue_50_plain_store_trips' => [
        'plain job, 50 workers against 1: store calls',
        '',
        'jobqueue_1_plain_store_trips',
        '<= ratio',
        2,
    ],
    'jobqueue_50_plain_cpu' => [
        'plain job, 50 workers against 1: server CPU',
        'ms',
        'jobqueue_1_plain_cpu',
        '<= ratio',
        2,
    ],
    'jobqueue_50_grouped_store_trips' => [
        'grouped job, 50 workers against 1: store calls',
        '',
        'jobqueue_1_grouped_store_trips',
        '<= ratio',
        2,
    ],
    'jobqueue_50_grouped_cpu' => [
        'grouped job, 50 workers against 1: server CPU',
        'ms',
        'jobqueue_1_grouped_cpu',
        '<= ratio',
        2,
    ],
    'jobqueue_50_limited_store_trips' => [
        'limited job, 50 workers against 1: store calls',
        '',
        'jobqueue_1_limited_store_trips',
        '<= ratio',
        2,
    ],
    'jobqueue_50_limited_cpu' => [
        'limited job, 50 workers against 1: server CPU',
        'ms',
        'jobqueue_1_limited_cpu',
        '<= ratio',
        2,
    ],
    'jobqueue_growth' => ['growth of a Laravel child, payloads of 100 kB', 'MB', 'stock_growth', '<=', 1],
    'jobqueue_alone' => ['memory of a single Laravel worker', 'MB', 'stock_alone', null, null],
    'jobqueue_batch' => ['Bus::batch() of 1,000: server CPU', 'ms', 'stock_batch', '<= ratio', [null, null, 2.5, 2.5]],
    'jobqueue_delayed' => ['the same with delayed jobs', 'ms', 'stock_delayed', '<= ratio', [null, null, 2.5, 2.5]],
    'jobqueue_laravel' => ['idle Laravel request: instructions', 'million', 'stock_laravel', '<= ratio', 1.08],
    'jobqueue_symfony' => ['idle Symfony request: instructions', 'million', 'stock_symfony', '<= ratio', 1.08],
    'jobqueue_size' => ['request, Queue::size(): server CPU', 'ms', 'stock_size', '<= ratio', [null, null, 2.5, 2.5]],
    'jobqueue_size_read' => ['the read alone', 'ms', 'stock_size_read', '<= ratio', [null, null, 2.5, 2.5]],
    'jobqueue_result' => ['request, get_result(): server CPU', 'ms', 'stock_result', '<= ratio', 2.5],
    'jobqueue_result_read' => ['the read alone', 'ms', 'stock_result_read', '<= ratio', 2.5],
    'jobqueue_unique' => ['first unique dispatch: server CPU', 'ms', 'stock_unique', '<= ratio', [null, null, 4, null]],
    'jobqueue_debounced' => ['the same, debounced', 'ms', 'stock_debounced', '<= ratio', [null, null, 4, null]],
    'jobqueue_php_map' => ['PHP: push of 5,000 keys, against JSON', 'ms', 'stock_php_map', '<= ratio', 3],
    'jobqueue_python_map' => ['Python: push of 5,000 keys, against JSON', 'ms', 'stock_python_map', '<= ratio', 3],
    'lone_link' => ['round trips per link of a lone chain', '', null, '<=', [null, 5, 5, null]],
    'lone_call' => ['round trips per lone call()', '', null, '<=', [null, 14, 14, null]],
    'listening_commits' => [
        '10 ms commits with a push, against listen=false',
        '/s',
        'polling_commits',
        '>= ratio',
        0.8,
    ],
    'listening_started' => ['share of their jobs started by the last commit', '', 'polling_started', null, null],
    'tenant_commits' => ['10 ms commits to 200 queues, against plain inserts', '/s', 'insert_commits', '>= ratio', 0.8],
    'tenant_started' => ['200 queues: share started by the last commit', '', null, null, null],
    'listening_idle_statements' => [
        'idle worker, against listen=false: statements',
        '/s',
        'polling_idle_statements',
        null,
        null,
    ],
    'listening_idle_cpu' => ['idle worker, against listen=false: server CPU', 'ms/s', 'polling_idle_cpu', null, null],
    'push' => ['single push', '/s', 'baseline_push', '>= ratio', 0.7],
    'fresh' => ['single push, new connection each time', '/s', 'baseline_fresh', null, null],
    'push_many' => ['bulk push', '/s', 'baseline_push_many', '>= ratio', 0.6],
    'drain' => ['drain, one child, PHP handler', '/s', 'baseline_drain', '>= ratio', [0.5, 0.5, 0.6, 0.6]],
    'python_push' => ['Python: single push', '/s', 'baseline_push', '>= ratio', 0.7],
    'python_push_many' => ['Python: bulk push', '/s', 'baseline_push_many', null, null],
    'python_drain' => ['Python: drain, one child, against PHP', '/s', 'drain', '>= ratio', 0.7],
    'drain2' => ['drain, two children', '/s', 'baseline_drain', '>= ratio', [0.5, 0.5, 0.6, 0.6]],
    'aof_push' => ['with append-only file: single push', '/s', 'baseline_aof_push', '>= ratio', 0.7],
    'aof_push_many' => ['with append-only file: bulk push', '/s', 'baseline_aof_push_many', '>= ratio', 0.6],
    'aof_drain' => ['with append-only file: drain', '/s', 'baseline_aof_drain', '>= ratio', 0.5],
    'latency_p50' => [
        'push to handler start, idle worker, p50',
        'ms',
        'baseline_latency_p50',
        '<',
        [15.0, 0.6, 1.5, null],
    ],
    'latency_p99' => [
        'push to handler start, idle worker, p99',
        'ms',
        'baseline_latency_p99',
        '<',
        [25.0, 2.0, 5.0, null],
    ],
    'push_p50' => ['duration of that push, p50', 'ms', null, null, null],
    'push_p99' => ['duration of that push, p99', 'ms', null, null, null],
    'cost' => ['CPU of the whole worker per 10,000 jobs', 's', 'baseline_cost', '<=', [0.25, 0.08, 0.12, 0.2]],
    'store_cost' => ['CPU of the store per 10,000 jobs drained', 's', 'baseline_store_cost', null, null],
    'depth' => ['drain with 1,000,000 waiting', '/s', 'depth_shallow', '>= ratio', 0.85],
    'depth_delayed' => ['drain with 1,000,000 delayed jobs present', '/s', 'depth_shallow', '>= ratio', 0.85],
    'depth_dead' => ['drain with 100,000 dead jobs present', '/s', 'depth_shallow', '>= ratio', 0.85],
    'syscalls_load' => ['system calls per job under load', '', null, '<=', 0.5],
    'trips_single' => ['round trips per job, one at a time', '', null, '<=', 2.05],
    'transactions_single' => ['transactions per job, one at a time', '', null, '<=', 2.05],
    'commits_single' => ['disk syncs per job, one at a time', '', null, '<=', 1.05],
    'syscalls_single' => ['system calls per job, one at a time', '', null, null, null],
    'memory_master' => ['private memory of the master', 'MB', null, '<=', 8.0],
    'memory_dispatcher' => ['private memory of the dispatcher', 'MB', null, '<=', 8.0],
    'memory_child' => ['memory of a child, minus a bare interpreter', 'MB', null, '<=', 2.0],
    'memory_worker' => ['proportional memory of the whole worker', 'MB', null, null, null],
    'memory_job' => ['bytes per waiting job excluding its body', '', null, '<=', 200],
    'first_job' => ['time from startup to the first job', 'ms', null, '<=', 30.0],
    'due_first' => ['100,000 due at once: delay of the first start', 'ms', null, '<', 100.0],
    'due_rate' => ['100,000 due at once: drain', '/s', 'due_drain', '>= ratio', 0.5],
    'due_once' => ['100,000 due at once: each ran once (1 = yes)', '', null, '>=', 1],
    'due_stall' => ['100,000 due at once: slowest concurrent push', 'ms', null, '<', 250.0],
    'open_transaction' => ['drain during a long-running transaction', '/s', 'open_drain', '>= ratio', 0.5],
    'beside_long_p50' => ['latency while one child is busy, p50', 'ms', 'latency_p50', '<', [15.0, 2.0, 3.0, null]],
    'beside_long_p99' => ['latency while one child is busy, p99', 'ms', 'latency_p99', '<', [25.0, 10.0, 10.0, null]],
    'idle_stop' => ['time until an idle worker exits after SIGTERM', 'ms', null, null, null],
    'idle_restart' => ['time until an idle worker exits after a restart request', 'ms', null, null, null],
    'wait_latency' => ['time from a push until wait() returns, p50', 'ms', null, null, null],
    'killed_child' => ['time to resume after a child is killed', 'ms', null, '<=', 50.0],
    'idle_cpu' => ['CPU of an idle worker', '% of a core', null, '<', 1.0],
    'idle_store' => ['store commands of an idle worker, heartbeat included', '/s', null, '<=', [0.3, 0.5, 1.5, 2.3]],
    'schedule_uniform' => ['10 ms jobs, 64 children: share of ideal', '', null, '>=', 0.9],
    'schedule_mixed' => ['2% slow jobs, 4 workers of 8: share of ideal', '', null, '>=', 0.85],
    'schedule_short_then_long' => ['trivial then 1 s, 4 workers of 4: share of ideal', '', null, '>=', 0.7],
    'urgent_latency' => ['urgent job after jobs turn from trivial to 0.2 s', 'ms', null, '<=', 450],
    'mixed_time' => ['2% slow jobs against prefetch=0: time', 's', 'no_prefetch_mixed_time', '<= ratio', 1.15],
    'mixed_memory' => ['2% slow jobs against prefetch=0: peak memory', 'MB', 'no_prefetch_mixed_memory', '<= ratio', 2],
    'large_time' => ['small then 500 KB against prefetch=0: time', 's', 'no_prefetch_large_time', '<= ratio', 1.15],
    'large_memory' => [
        'small then 500 KB against prefetch=0: peak memory',
        'MB',
        'no_prefetch_large_memory',
        '<= ratio',
        2,
    ],
    'final_attempts' => ['drain with tries=1, one child', '/s', null, null, null],
    'final_attempts8' => ['drain with tries=1, eight children', '/s', null, null, null],
    'laravel_bridge_rate' => ['Laravel, tries=1, against queue:work: drain', '/s', 'laravel_stock_rate', null, null],
    'laravel_bridge_cpu' => [
        'Laravel against queue:work: CPU per empty job',
        'ms',
        'laravel_stock_cpu',
        '<= ratio',
        0.95,
    ],
    'laravel_bridge_memory' => [
        'Laravel against queue:work: memory of 16 processes',
        'MB',
        'laravel_stock_memory',
        '<= ratio',
        0.35,
    ],
    'laravel_held_bulk_server' => [
        'held bulk push, against plain: server CPU per job',
        'ms',
        'laravel_plain_bulk_server',
        '<= ratio',
        4,
    ],
    'laravel_held_bulk_time' => [
        'held bulk push, against Laravel: time per job',
        'ms',
        'laravel_stock_bulk_time',
        null,
        null,
    ],
    'laravel_held_single_time' => [
        'held dispatch, against Laravel: time',
        'ms',
        'laravel_stock_single_time',
        null,
        null,
    ],
    'app_laravel' => ['Laravel jobqueue:work, against ideal', '/s', 'app_ideal', null, null],
    'app_laravel_tries' => ['Laravel jobqueue:work --tries=3, against ideal', '/s', 'app_ideal', null, null],
    'app_python' => ['Python tasks, against ideal', '/s', 'app_ideal', '>= ratio', 0.9],
    'app_symfony' => ['Symfony jobqueue:work, against ideal', '/s', 'app_ideal', '>= ratio', 0.8],
    'app_django' => ['Django tasks, against ideal', '/s', 'app_ideal', '>= ratio', 0.8],
    'feature_tracked' => ['results kept with track, against plain', '/s', 'feature_plain', '>= ratio', 0.5],
    'feature_kept' => ['results kept with keep_done, against plain', '/s', 'feature_plain', '>= ratio', 0.5],
    'feature_idempotent_push' => [
        'idempotent jobs, against plain: bulk push',
        '/s',
        'feature_plain_push',
        '>= ratio',
        0.5,
    ],
    'feature_idempotent' => ['idempotent jobs, against plain: drain', '/s', 'feature_plain', '>= ratio', 0.5],
    'feature_retried' => ['jobs that fail once, against plain', '/s', 'feature_plain', '>= ratio', 0.2],
    'feature_dead' => ['jobs that die, against plain', '/s', 'feature_plain', '>= ratio', 0.2],
    'feature_many_queues' => ['worker of 60 queues, against one queue', '/s', 'feature_plain', '>= ratio', 0.7],
    'rate_share' => ['rate-limited backlog: share of the configured rate', '', null, 'up to 1 from', 0.95],
    'limits_grouped' => ['5 ms jobs in a group, against plain', '/s', 'limits_plain', null, null],
    'limits_rate' => ['5 ms jobs below a rate limit, against plain', '/s', 'limits_plain', null, null],
    'limits_concurrency' => ['5 ms jobs at concurrency 8, against plain', '/s', 'limits_plain', null, null],
    'limits_grouped_trips' => ['round trips per job in a group', '', 'limits_plain_trips', null, null],
    'limits_rate_trips' => ['round trips per job below a rate limit', '', 'limits_plain_trips', null, null],
    'limits_concurrency_trips' => ['round trips per job at concurrency 8', '', 'limits_plain_trips', null, null],
    'quota_few_cpu' => ['quotas of groups, against none: CPU', 'ms', 'quota_none_cpu', null, null],
    'quota_few_trips' => ['quotas of groups, against none: round trips', '', 'quota_none_trips', null, null],
    'quota_both_cpu' => ["quotas of groups, beside the queue's: CPU", 'ms', 'quota_queue_cpu', null, null],
    'quota_both_trips' => ["quotas of groups, beside the queue's: round trips", '', 'quota_queue_trips', null, null],
    'quota_reported_cpu' => ['reported costs, against estimates: CPU', 'ms', 'quota_both_cpu', null, null],
    'quota_reported_trips' => ['reported costs, against estimates: round trips', '', 'quota_both_trips', null, null],
    'quota_many_cpu' => ['10,000 groups with quotas, against 100: CPU', 'ms', 'quota_few_cpu', '<= ratio', 1.25],
    'quota_many_trips' => [
        '10,000 groups with quotas, against 100: round trips',
        '',
        'quota_few_trips',
        '<= ratio',
        1.25,
    ],
    'quota_many_waiting_cpu' => [
        '10,000 groups wait, against 100: CPU',
        'ms',
        'quota_few_waiting_cpu',
        '<= ratio',
        1.25,
    ],
    'quota_many_waiting_trips' => [
        '10,000 groups wait, against 100: round trips',
        '',
        'quota_few_waiting_trips',
        '<= ratio',
        1.25,
    ],
    'tokens_unreported_used' => ['tokens without reports: quota used', '%', null, null, null],
    'tokens_unreported_refused' => ['tokens without reports: calls refused', '%', null, null, null],
    'tokens_at_end_used' => ['tokens counted at the end: quota used', '%', null, '>=', 85],
    'tokens_at_end_refused' => ['tokens counted at the end: calls refused', '%', null, '<', 1],
    'tokens_refunds_used' => ['tokens reserved and refunded: quota used', '%', null, '>=', 85],
    'tokens_refunds_refused' => ['tokens reserved and refunded: calls refused', '%', null, '<', 1],
    'tokens_keeps_used' => ['estimates kept, group_only: quota used', '%', null, null, null],
    'tokens_keeps_refused' => ['estimates kept, group_only: calls refused', '%', null, '<', 1],
    'tokens_keeps_misreported_used' => ['estimates kept, without group_only: quota used', '%', null, null, null],
    'tokens_keeps_misreported_refused' => ['estimates kept, without group_only: calls refused', '%', null, null, null],
    'tokens_kills_lost_calls' => ['budgets with kills: calls interrupted', '', null, '>=', 1],
    'tokens_kills_mean_budget' => ['budgets with kills: mean use', '%', null, null, null],
    'tokens_kills_highest_budget' => ['budgets with kills: highest use in any period', '%', null, '<=', 100],
    'backlog_1000_worker' => ['1,000 queues, backlog: worker CPU', 'ms', 'backlog_10_worker', '<= ratio', 3],
    'backlog_1000_server' => ['1,000 queues, backlog: server CPU', 'ms', 'backlog_10_server', '<= ratio', 3],
    'backlog_1000_trips' => ['1,000 queues, backlog: round trips', '', 'backlog_10_trips', '<= ratio', 3],
    'single_1000_worker' => ['1,000 queues, prefetch=0: worker CPU', 'ms', 'single_10_worker', '<= ratio', 3],
    'single_1000_server' => ['1,000 queues, prefetch=0: server CPU', 'ms', 'single_10_server', '<= ratio', 3],
    'single_1000_trips' => ['1,000 queues, prefetch=0: round trips', '', 'single_10_trips', '<= ratio', 3],
    'trickle_1000_worker' => ['1,000 queues, trickle: worker CPU', 'ms', 'trickle_10_worker', '<= ratio', 3],
    'trickle_1000_server' => ['1,000 queues, trickle: server CPU', 'ms', 'trickle_10_server', '<= ratio', 3],
    'trickle_1000_trips' => ['1,000 queues, trickle: round trips', '', 'trickle_10_trips', '<= ratio', 3],
    'bulk_delete_ready' => ['delete half of the ready jobs, against a drain', 's', 'bulk_drain', '<= ratio', 3],
    'bulk_delete_ready_cpu' => ['delete half of the ready jobs: CPU', 's', 'bulk_drain_cpu', null, null],
    'bulk_delete_dead' => ['delete half of the dead jobs, against a drain', 's', 'bulk_drain', '<= ratio', 3],
    'bulk_delete_dead_cpu' => ['delete half of the dead jobs: CPU', 's', 'bulk_drain_cpu', null, null],
    'bulk_cancel' => ['cancel 20,000 ready jobs', 's', null, null, null],
    'bulk_cancel_cpu' => ['cancel 20,000 ready jobs: CPU', 's', null, null, null],
    'cluster_imbalance' => ['Redis Cluster: CPU of the busiest node / the mean', '', null, '<=', 1.2],
    'analyzed_drain' => ['drain after ANALYZE, against without', '/s', 'unanalyzed_drain', '>= ratio', 0.9],
    'fpm_bridge' => ['Laravel dispatch in php-fpm, against persistent PDO', 'ms', 'fpm_stock', '<= ratio', 1],
    'commands_with_30' => ['commands per job, 30 idle workers against one', '', 'commands_with_1', '<= ratio', 3],
    'aged_push' => ['aged store against small: push', 'ms', 'small_push', '<= ratio', 2],
    'aged_push_id' => ['aged store against small: push with an id', 'ms', 'small_push_id', '<= ratio', 2],
    'aged_push_unique' => [
        'aged store against small: push with a unique key',
        'ms',
        'small_push_unique',
        '<= ratio',
        2,
    ],
    'aged_find' => ['aged store against small: find two jobs', 'ms', 'small_find', '<= ratio', 2],
    'aged_find_missing' => ['aged store against small: find an unknown id', 'ms', 'small_find_missing', '<= ratio', 2],
    'aged_wait' => ['aged store against small: wait for a finished job', 'ms', 'small_wait', '<= ratio', 2],
    'aged_cancel' => ['aged store against small: cancel two jobs', 'ms', 'small_cancel', '<= ratio', 2],
    'aged_reserve' => ['aged store against small: reserve', 'ms', 'small_reserve', '<= ratio', 2],
    'aged_settle' => ['aged store against small: acknowledge', 'ms', 'small_settle', '<= ratio', 2],
    'aged_retry' => ['aged store against small: retry a dead job', 'ms', 'small_retry', '<= ratio', 2],
    'aged_delete' => ['aged store against small: delete a dead job', 'ms', 'small_delete', '<= ratio', 2],
    'batch_drain' => ['drain of batch members, against plain', '/s', 'unlimited_drain', '>= ratio', 0.25],
    'limited_drain' => ['drain under a limit not reached, against plain', '/s', 'unlimited_drain', '>= ratio', 0.25],
    'tag_limited_drain' => ['drain under a limit by tag, against by group', '/s', 'limited_drain', '>= ratio', 0.5],
    'many_blocked_latency' => [
        'latency behind 1,000,000 blocked, against 1,000',
        'ms',
        'few_blocked_latency',
        '<= ratio',
        2,
    ],
    'chain_link' => ['one link of a chain, against push to start', 'ms', 'plain_latency', '<= ratio', 4],
    'large_batch_memory' => [
        'memory to create a batch of 1,000,000, against 10,000',
        'MB',
        'small_batch_memory',
        '<= ratio',
        1.5,
    ],
    'step_trips' => ['round trips per step', '', null, '<=', 1.05],
    'step_syncs' => ['disk syncs per step', '', null, '<=', 1.05],
    'step_rate' => ['steps of eight jobs at a time', '/s', null, null, null],
    'signal_latency' => ['signal to resumed handler, against push to start', 'ms', 'start_latency', '<= ratio', 3],
    'waiting_drain' => ['drain beside many suspended jobs', '/s', 'none_waiting_drain', '>= ratio', 0.85],
    'calls_for_300' => ['store calls for 300 children, against 30', '', 'calls_for_30', '<= ratio', 12],
    'large_page_overview' => ['large store against small: overview', 'ms', 'small_page_overview', '<= ratio', 3],
    'large_page_queues' => ['large store against small: list of queues', 'ms', 'small_page_queues', '<= ratio', 3],
    'large_page_queue' => ['large store against small: one queue', 'ms', 'small_page_queue', '<= ratio', 3],
    'large_page_jobs' => ['large store against small: jobs of one queue', 'ms', 'small_page_jobs', '<= ratio', 3],
    'large_page_all_jobs' => [
        'large store against small: jobs of all queues',
        'ms',
        'small_page_all_jobs',
        '<= ratio',
        3,
    ],
    'large_page_ready_jobs' => ['large store against small: ready jobs', 'ms', 'small_page_ready_jobs', '<= ratio', 3],
    'large_page_delayed_jobs' => [
        'large store against small: delayed jobs',
        'ms',
        'small_page_delayed_jobs',
        '<= ratio',
        3,
    ],
    'large_page_reserved_jobs' => [
        'large store against small: reserved jobs',
        'ms',
        'small_page_reserved_jobs',
        '<= ratio',
        3,
    ],
    'large_page_job' => ['large store against small: one job', 'ms', 'small_page_job', '<= ratio', 3],
    'large_page_dead' => ['large store against small: groups of dead jobs', 'ms', 'small_page_dead', '<= ratio', 3],
    'large_page_workers' => ['large store against small: workers', 'ms', 'small_page_workers', '<= ratio', 3],
    'large_page_schedules' => ['large store against small: schedules', 'ms', 'small_page_schedules', '<= ratio', 3],
    'large_page_flows' => ['large store against small: flows', 'ms', 'small_page_flows', '<= ratio', 3],
    'large_page_doctor' => ['large store against small: doctor', 'ms', 'small_page_doctor', '<= ratio', 3],
    'large_page_search' => ['large store against small: one step of a search', 'ms', 'small_page_search', null, null],
    'large_page_queue_dead' => [
        'large store against small: dead groups of a queue',
        'ms',
        'small_page_queue_dead',
        null,
        null,
    ],
    'large_page_doctor_again' => [
        'large store against small: running doctor again',
        'ms',
        'small_page_doctor_again',
        null,
        null,
    ],
    'watched_drain' => ['drain with ten open dashboards, against none', '/s', 'unwatched_drain', '>= ratio', 0.95],
];

/* Describes the operating system, the PHP version and the processor. */
function machine(): string
{
    preg_match('/^PRETTY_NAME="?([^"\n]+)/m', (string) @file_get_contents('/etc/os-release'), $system);
    preg_match_all('/^model name\s*:\s*(.+)$/m', (string) @file_get_contents('/proc/cpuinfo'), $cores);
    return sprintf(
        '%s, PHP %s, %d cores (%s)',
        $system[1] ?? PHP_OS,
        PHP_VERSION,
        count($cores[1]),
        $cores[1][0] ?? 'unknown',
    );
}

function usage_error(string $message): never
{
    fwrite(STDERR, "bench: $message\n");
    exit(2);
}

/* Returns [options, store names, benchmark classes]. */
function arguments(string $build, array $arguments): array
{
    $flags = array_values(array_filter($arguments, fn($argument) => str_starts_with($argument, '-')));
    if (in_array('production', $arguments, true)) {
        $arguments[] = 'commits'; /* a part of it that can also run alone */
    }
    $groups = array_intersect_key(GROUPS, array_flip($arguments));
    $names = array_values(array_diff($arguments, $flags, array_keys(GROUPS)));
    $options = [];
    foreach ($flags as $argument) {
        [$option, $value] = explode('=', $argument, 2) + [1 => null];
        if (!in_array($option, OPTIONS, true)) {
            usage_error("unknown option \"$option\" (allowed: " . implode(', ', OPTIONS) . ')');
        }
        $options[$option] = $value;
    }
    foreach (array_diff($names, array_keys(STORES)) as $name) {
        usage_error("unknown store or group \"$name\", expected one of " . implode(', ', array_keys(STORES + GROUPS)));
    }
    if ($groups && array_key_exists('--against', $options)) {
        usage_error('--against cannot be limited to the group "' . array_key_first($groups) . '"');
    }
    if (
        array_key_exists('--against', $options) &&
        !is_file("{$options['--against']}/build/php-ext/modules/jobqueue.so")
    ) {
        usage_error("--against={$options['--against']}: no build found; run ./dev build in that tree");
    }
    $built = array_keys(
        array_filter(
            STORES,
            fn($store) => is_executable("$build/tests/performance/bench/baselines/baseline_$store[1]"),
        ),
    );
    foreach (array_diff($names, $built) as $name) {
        usage_error("$name is not built: its client library was missing when the tree was configured");
    }
    return [$options, $names ?: $built, array_values($groups ?: array_diff(GROUPS, OPTIONAL_GROUPS))];
}

/* Copies the library, the PHP extension and the Python package, so that a rebuild during the run does not affect it. */
function copy_binaries(string $build, string $binaries): void
{
    @mkdir($binaries, recursive: true);
    foreach (glob("$build/.libs/libjobqueue.so*") as $file) {
        copy($file, "$binaries/" . basename($file));
    }
    copy("$build/php-ext/modules/jobqueue.so", "$binaries/jobqueue.so");
    $package = escapeshellarg("$binaries/python");
    exec("rm -rf $package && cp -rL " . escapeshellarg("$build/python-ext/lib") . " $package");
}

/* Starts the store, calls $measure with it, and returns the measurements with a description of the run. */
function on_store(string $build, string $name, bool $quick, callable $measure): array
{
    [$class, $driver] = STORES[$name];
    [$start, $load] = [microtime(true), sys_getloadavg()[0]];
    $store = new $class($name, $driver, $build);
    try {
        $title = $store->title();
        $results = $measure($store);
    } finally {
        $store->close();
    }
    return [
        'store' => $name,
        'title' => $title,
        'load' => [$load, sys_getloadavg()[0]],
        'seconds' => round(microtime(true) - $start),
        'quick' => $quick,
        'raw' => $results,
    ];
}

function describe_run(array $result): string
{
    return sprintf(
        '%s. %s; load %.1f before and %.1f after, %d s',
        $result['title'],
        machine(),
        ...$result['load'],
        ...[$result['seconds']],
    );
}

function compare(string $build, string $name, bool $quick): void
{
    $result = on_store(
        $build,
        $name,
        $quick,
        fn($store) => (new BuildComparison($build, $store, $quick))->compare([
            'this' => "$build/bench/lib",
            'other' => "$build/bench/other",
        ]),
    );
    printf("%s\n\n%s\n", describe_run($result), changes($result['raw']));
}

function report(string $build, string $name, array $options, array $groups): array
{
    $quick = array_key_exists('--quick', $options);
    $result = on_store(
        $build,
        $name,
        $quick,
        fn($store) => array_merge(...array_map(fn($group) => (new $group($build, $store, $quick))->run(), $groups)),
    );
    $result['results'] = evaluate($result['raw'], $name);
    $format = array_key_exists('--markdown', $options) ? markdown(...) : table(...);
    if ($result['raw'] && !array_key_exists('--json', $options)) {
        $tables = array_filter([
            $result['results'] ? $format($result['results']) : '',
            Production::tables($result['raw']),
            Capacity::tables($result['raw'], $name),
        ]);
        printf(
            "%s%s\n\n%s\n",
            describe_run($result),
            $quick ? '; --quick results are not representative' : '',
            implode("\n", $tables),
        );
    }
    return $result;
}

$build = $argv[1];
[$options, $names, $groups] = arguments($build, array_slice($argv, 2));
copy_binaries($build, "$build/bench/lib");
if (isset($options['--against'])) {
    copy_binaries("{$options['--against']}/build", "$build/bench/other");
    foreach ($names as $name) {
        compare($build, $name, array_key_exists('--quick', $options));
    }
    exit();
}
$results = array_map(fn($name) => report($build, $name, $options, $groups), $names);
if (array_key_exists('--json', $options)) {
    echo json_encode(['machine' => machine(), 'stores' => $results], JSON_PRETTY_PRINT | JSON_UNESCAPED_SLASHES), "\n";
}
