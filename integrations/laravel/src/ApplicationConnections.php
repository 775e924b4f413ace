<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Cache\MemcachedStore;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\ConnectionEstablished;
use Illuminate\Mail\Mailer;
use Symfony\Component\Mailer\Transport\Smtp\SmtpTransport;

/**
 * Closes the connections that the application opened while booting, so that forked children do not share them.
 *
 * The connection objects and Redis clients are kept. Cache stores and other singletons hold references to them, so DB::purge() is not safe: when
 * a purged connection reconnects, it resets the connection that replaced it, even in the middle of a transaction.
 *
 * @internal
 */
final class ApplicationConnections
{
    private bool $closed = false;

    /** @var list<array{\Redis, int, ?string}> each phpredis client with its database and name, which it forgets when it is closed */
    private array $redisClients = [];

    /** @throws \ValueError if closing would discard a transaction */
    public function __construct(private readonly Application $app)
    {
        foreach ($this->databases() as $name => $connection) {
            if ($connection->transactionLevel() > 0) {
                throw new \ValueError("jobqueue:work cannot fork during a transaction on [$name]. Commit it, or use --processes=0.");
            }
        }
    }

    /** Makes the connections that are not open yet non-persistent. A persistent one cannot be closed, and a worker does not need it. */
    public function disablePersistence(): void
    {
        foreach ($this->app['config']['database.connections'] ?? [] as $name => $config) {
            if (! empty($config['options'][\PDO::ATTR_PERSISTENT])) {
                $this->app['config']["database.connections.$name.options." . \PDO::ATTR_PERSISTENT] = false;
                if (($this->databases()[$name] ?? null)?->getRawPdo() instanceof \Closure) {
                    $this->app['db']->reconnect($name);
                }
            }
        }
    }

    public function closeBeforeFork(): void
    {
        $this->closed = true;
        foreach ($this->resolved('redis', 'connections') as $connection) {
            if (($client = $connection->client()) instanceof \Redis && $client->isConnected()) {
                $this->redisClients[] = [$client, $client->getDbNum(), (fn() => $this->config['name'] ?? null)->call($connection)];
            }
        }
        foreach ([...array_values($this->databases()), ...array_values($this->resolved('redis', 'connections'))] as $connection) {
            $connection->disconnect();
        }
        foreach ($this->resolved('cache', 'stores') as $cache) {
            if ($cache->getStore() instanceof MemcachedStore) {
                $cache->getStore()->getMemcached()->quit();
            }
        }
        foreach ($this->resolved('mail.manager', 'mailers') as $mailer) {
            if ($mailer instanceof Mailer && $mailer->getSymfonyTransport() instanceof SmtpTransport) {
                $mailer->getSymfonyTransport()->stop();
            }
        }
        gc_collect_cycles(); // An unreachable PDOStatement keeps its connection open.
    }

    /** Makes the closed connections usable in this process. Predis, Memcached and SMTP reconnect without help. */
    public function restore(): void
    {
        if (! $this->closed) {
            return; // This child has booted the application itself.
        }
        foreach ($this->databases() as $name => $connection) {
            try {
                $this->app['db']->reconnect($name);
            } catch (\InvalidArgumentException) {
                // Laravel cannot reconnect a connection that DB::connectUsing() created, because it is not in the configuration.
                $connection->setPdo($this->app['db.factory']->make($connection->getConfig(), $name)->getRawPdo());
                $this->app['events']->dispatch(new ConnectionEstablished($connection));
            }
        }
        foreach ($this->redisClients as [$client, $database, $name]) {
            $client->select($database);
            if ($name) {
                $client->client('SETNAME', $name);
            }
        }
    }

    /** @return array<string, Connection> without in-memory databases, which closing would erase */
    private function databases(): array
    {
        return array_filter($this->resolved('db', 'connections'), static fn(Connection $db) => $db->getDatabaseName() !== ':memory:');
    }

    /** The instances that a manager has created so far. Most managers have no public accessor for them. */
    private function resolved(string $manager, string $property): array
    {
        return $this->app->resolved($manager) ? (fn() => $this->$property ?? [])->call($this->app[$manager]) : [];
    }
}
