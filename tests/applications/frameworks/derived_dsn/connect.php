<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: connect.php PACKAGES CLIENT SETTINGS
 * Connects with the framework and then with the derived DSN. Prints "ok" or the error of each, as a JSON list.
 */
use JobQueue\Queue;

[, $packages, $client, $json] = $argv;
require "$packages/vendor/autoload.php";

$prefix = PHP_VERSION_ID < 80400 ? 'PDO::MYSQL_ATTR_' : 'Pdo\Mysql::ATTR_';
$settings = json_decode(preg_replace_callback('/SSL_[A-Z_]+/', fn($name) => constant($prefix . $name[0]), $json), true);

function attempt(Closure $connect): string
{
    try {
        @$connect();

        return 'ok';
    } catch (Throwable $e) {
        return $e->getMessage();
    }
}

if ($client === 'doctrine') {
    $db = Doctrine\DBAL\DriverManager::getConnection($settings);
    $own = fn() => $db->fetchOne('SELECT 1');
    $dsn = fn() => JobQueue\Symfony\Doctrine\StoreDsn::of($db);
} else {
    $app = new Illuminate\Foundation\Application($packages);
    $database = ['connections' => ['own' => $settings], 'redis' => $settings];
    $app['config'] = new Illuminate\Config\Repository(['database' => $database, 'queue' => ['connections' => []]]);
    $own = fn() => match ($client) {
        'database' => (new Illuminate\Database\Connectors\ConnectionFactory($app))->make($settings)->select('SELECT 1'),
        'redis' => (new Illuminate\Redis\RedisManager($app, 'phpredis', $settings))->connection('own')->get('key'),
    };
    $dsn = fn() => (new JobQueue\Laravel\Configuration\Store($app))->dsn(['store' => "$client:own"]);
}
echo json_encode([attempt($own), attempt(fn() => (new Queue($dsn()))->push('job'))]);
