<?php

/* SPDX-License-Identifier: MIT
 *
 * The application of test_opcache.py. Each job appends its result to the ledger.
 */
$site = getenv('SITE');
$load = fn(string $path) => ['version' => require $path, 'cached' => opcache_is_script_cached(realpath($path))];
$booted = require 'boot.php';
$handlers = [
    'booted' => fn() => ['version' => $booted, 'cached' => opcache_is_script_cached(realpath('boot.php'))],
    'load' => fn() => $load("$site/current/lazy.php"),
    'enabled' => fn() => function_exists('opcache_get_status') && opcache_get_status(false) !== false,
    'jit' => fn() => opcache_get_status(false)['jit']['on'] ?? false,
    'comment' => fn() => (new ReflectionFunction(/** kept */ fn() => null))->getDocComment(),
    'reset' => fn() => opcache_reset(),
    'subprocess' => fn() => exec(getenv('PHP') . ' --ri "Zend OPcache" | grep opcache.enable_cli'),
    'rewrite' => fn() => array_map(
        fn(int $version) => file_put_contents("$site/new.php", "<?php return $version;")
            ? require $site . '/new.php'
            : 0,
        [1, 2, 3],
    ),
    'compile' => fn() => count(require $site . '/large.php'),
];
$worker = new JobQueue\Worker(new JobQueue\Queue());
foreach ($handlers as $name => $handler) {
    $worker->handle($name, fn() => file_put_contents("$site/ledger", json_encode($handler()) . "\n", FILE_APPEND));
}
$worker->handle('long', function () use ($site) {
    file_put_contents("$site/ledger", "null\n", FILE_APPEND);
    sleep(600);
});
exit(
    $argv[1] === 'pools'
        ? JobQueue\Pools::run(
            ['main' => ['max_processes' => 2]],
            fn($name, $queues, $options) => $worker->run($queues, ...$options),
        )
        : JobQueue\Console::run($argv, $worker)
);
