<?php

/* SPDX-License-Identifier: MIT
 *
 * The application of commits.php, which subprocess.php calls. Its tables are dropped with the store's schema.
 */
use JobQueue\Queue;

function connect_application(string $dsn): PDO
{
    ['host' => $host, 'port' => $port, 'user' => $user, 'path' => $path, 'query' => $query] = parse_url($dsn);
    parse_str($query, $options);
    $pdo = new PDO("pgsql:host=$host;port=$port;dbname=" . basename($path), $user);
    $pdo->exec("SET search_path = $options[schema]");
    return $pdo;
}

function create_orders(string $dsn): array
{
    (new Queue($dsn))->migrate();
    connect_application($dsn)->exec('CREATE TABLE orders (id serial PRIMARY KEY);
        CREATE TABLE jobs (id serial PRIMARY KEY, queue text, payload text)');
    return [];
}

function tenant_queues(string $count): array
{
    return array_map(fn(int $tenant) => "tenant-$tenant", range(1, (int) $count));
}

function serve_tenants(string $dsn, string $queueCount, string $ledger): array
{
    $handler = fn() => file_put_contents($ledger, "started\n", FILE_APPEND);
    return work($dsn, 1, $handler, fn() => null, queues: tenant_queues($queueCount));
}

/* Waits for a line of input, and then commits transactions that each insert a row and add a job to a random queue.
 * $method is "push", or "insert" for a row in an ordinary table. */
function commit_orders(string $dsn, string $seconds, string $queueCount, string $method): array
{
    $pdo = connect_application($dsn);
    $queue = (new Queue($dsn))->using($pdo);
    $names = tenant_queues($queueCount);
    $beginOrder = function (int $number) use ($pdo, $queue, $names, $method): void {
        $name = $names[array_rand($names)];
        $pdo->beginTransaction();
        $pdo->exec('INSERT INTO orders DEFAULT VALUES');
        if ($method === 'push') {
            $queue->push('noop', payload($number), queue: $name);
        } else {
            $insert = $pdo->prepare('INSERT INTO jobs (queue, payload) VALUES (?, ?)');
            $insert->execute([$name, json_encode(payload($number))]);
        }
    };
    $beginOrder(0); /* a connection's first push is slower */
    $pdo->rollBack();
    echo "open\n";
    fgets(STDIN);

    $start = hrtime(true);
    for ($commits = 0; hrtime(true) - $start < $seconds * 1e9; $commits++) {
        $beginOrder($commits);
        $pdo->commit();
    }
    return ['commits' => $commits, 'rate' => ($commits / (hrtime(true) - $start)) * 1e9];
}
