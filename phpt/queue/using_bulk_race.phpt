--TEST--
A bulk push through a view rejects only the id that was taken after the transaction's snapshot (rule B8)
--EXTENSIONS--
jobqueue
pdo_mysql
mysqli
--SKIPIF--
<?php
require __DIR__ . '/../_util/stores.inc';
only_on('mariadb');
?>
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Queue;

function push_after_snapshot(Queue $queue, string $name, PDO|Closure $connection): void
{
    $view = $queue->using($connection);
    $jobs = fn (string ...$ids) => array_map(fn ($id) => ['a', null, 'id' => "$name-$id"], $ids);
    $view->pushMany($jobs('a', 'b'));
    $queue->push('a', id: "$name-taken");
    $results = incomplete_push($view, $jobs('c', 'taken', 'd'));
    echo "$name: ", implode(' ', array_map(get_debug_type(...), $results)), "\n";
}

$queue = new Queue($dsn = store());
$queue->migrate();
foreach (['throwing' => PDO::ERRMODE_EXCEPTION, 'silent' => PDO::ERRMODE_SILENT] as $name => $mode) {
    $pdo = pdo($dsn);
    $pdo->setAttribute(PDO::ATTR_ERRMODE, $mode);
    $pdo->beginTransaction();
    push_after_snapshot($queue, $name, $pdo);
    $pdo->commit();
}

$url = parse_url($dsn);
$mysqli = new mysqli($url['host'], $url['user'], '', trim($url['path'], '/'), $url['port']);
$mysqli->begin_transaction();
push_after_snapshot($queue, 'mysqli', function (string $sql, array $parameters) use ($mysqli): array {
    $result = $mysqli->execute_query($sql, $parameters);
    return $result === true ? [] : $result->fetch_all();
});
$mysqli->commit();
echo $queue->stats('default')->ready, " jobs\n";
?>
--EXPECT--
throwing: string JobQueue\DuplicateJob string
silent: string JobQueue\DuplicateJob string
mysqli: string JobQueue\DuplicateJob string
15 jobs
