<?php

/* SPDX-License-Identifier: MIT
 *
 * The application of commits.php, which subprocess.php calls. Its table is dropped with the store's schema.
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
    connect_application($dsn)->exec('CREATE TABLE orders (id serial PRIMARY KEY)');
    return [];
}

/* Waits for a line of input, and then commits transactions that each insert a row and push a job. */
function commit_orders(string $dsn, string $seconds): array
{
    $pdo = connect_application($dsn);
    $queue = (new Queue($dsn))->using($pdo);
    $beginOrder = function (int $number) use ($pdo, $queue): void {
        $pdo->beginTransaction();
        $pdo->exec('INSERT INTO orders DEFAULT VALUES');
        $queue->push('noop', payload($number), queue: QUEUE);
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
