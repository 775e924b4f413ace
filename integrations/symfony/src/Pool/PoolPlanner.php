<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Symfony\Transport;
use JobQueue\Symfony\Transport\Transports;
use Psr\Container\ContainerInterface;
use Symfony\Component\Console\Exception\InvalidArgumentException;

/**
 * Decides which pools jobqueue:work starts, and with which settings.
 *
 * @internal
 */
final class PoolPlanner
{
    /**
     * @param array<string, array{transports: non-empty-list<string>}> $configuredPools
     * @param ContainerInterface|null $cooldowns Symfony 8.2's cooldown strategies, by transport name
     */
    public function __construct(
        private readonly Transports $transports,
        private readonly array $configuredPools,
        private readonly ?ContainerInterface $cooldowns,
        private readonly bool $hasBatchHandlers,
    ) {}

    /**
     * @param list<string> $receivers
     * @param list<string> $excludeReceivers
     * @return array<string, array{transports: non-empty-list<string>}> by name
     */
    public function select(array $receivers, bool $all, array $excludeReceivers): array
    {
        if ($all) {
            return $this->poolsForAllTransports($excludeReceivers);
        }

        return array_map(
            fn(array $pool) => ['transports' => $this->transports->matching($pool['transports'])] + $pool,
            $receivers ? ['default' => ['transports' => $receivers]] : $this->configuredPools,
        );
    }

    /**
     * @param list<string> $excluded
     * @return array<string, array{transports: non-empty-list<string>}> one pool for each store, named after its first
     *     transport
     */
    private function poolsForAllTransports(array $excluded): array
    {
        $pools = $poolNames = [];
        foreach (array_diff($this->transports->consumable(), $excluded) as $name) {
            // Transports that are not jobqueue's have no store. They share a pool until configure() splits it.
            $storeKey = $this->transports->find($name)->storeKey ?? '';
            $poolNames[$storeKey] ??= $name;
            $pools[$poolNames[$storeKey]]['transports'][] = $name;
        }

        return $pools;
    }

    /**
     * Merges the defaults, each pool's configuration and the command line, and splits off the polling pools.
     *
     * @param array<string, array{transports: non-empty-list<string>}> $selected
     * @param array<string, mixed> $givenOptions
     * @param bool $usesConfiguration whether $selected comes from jobqueue.pools instead of the command line
     * @return array{array<string, PoolSettings>, array<string, array<string, mixed>>} the settings, and the options for
     *     Pools::run(), both by pool name
     */
    public function configure(array $selected, array $givenOptions, bool $usesConfiguration): array
    {
        $pools = $workerOptions = [];
        foreach ($selected as $name => $pool) {
            $defaults = new PoolSettings(
                $pool['transports'],
                // A batch handler's process fetches further messages itself, which would overtake prefetched ones.
                prefetch: !$this->hasBatchHandlers,
                // --limit and --time-limit restart a configured pool, but otherwise end the command.
                recycleScope: $usesConfiguration ? 'pool' : 'command',
            );
            try {
                $parts = $this->splitOffPollingPools((string) $name, $defaults->with($pool)->with($givenOptions));
                foreach ($parts as $partName => $settings) {
                    $pools[$partName] = $settings;
                    $queueNames = array_map($this->queueOf(...), $settings->transports);
                    $workerOptions[$partName] = ['queues' => $queueNames] + $settings->workerOptions();
                }
            } catch (InvalidArgumentException $e) {
                throw $usesConfiguration
                    ? new InvalidArgumentException("jobqueue.pools.$name: {$e->getMessage()}")
                    : $e;
            }
        }

        return [$pools, $workerOptions];
    }

    /**
     * Splits a pool into a main pool for its jobqueue transports, and a polling pool for each other transport. A
     * polling pool has one process, because several would each run the Scheduler's tasks.
     *
     * @return array<string, PoolSettings> by name
     */
    private function splitOffPollingPools(string $poolName, PoolSettings $settings): array
    {
        $pollingPools = $jobqueueTransports = [];
        foreach (array_unique($settings->transports) as $name) {
            $this->transports->failures->checkConsumable($name);
            if ($this->cooldowns?->has($name)) {
                throw new InvalidArgumentException(
                    "jobqueue:work cannot apply the cooldown_strategy of \"$name\". Use messenger:consume for that " .
                        'transport, or remove the setting and let the handler throw JobQueue\Symfony\Throttled.',
                );
            }
            $transport = $this->transports->receiver($name);
            if (!($transport instanceof Transport)) {
                $pollingPools["$poolName.$name"] = $settings->with([
                    'transports' => [$name],
                    'processes' => 1,
                    'maxProcesses' => 0,
                    'weights' => null,
                    'polls' => true,
                    'longWait' => 0,
                    'readyFile' => null,
                ]);
                continue;
            }
            $transport->refuseSharedStore();
            // A pool connects to one store, and tells from a job's queue which transport it belongs to.
            foreach ($jobqueueTransports as $otherName => $other) {
                if ($other->storeKey !== $transport->storeKey || $other->queue === $transport->queue) {
                    throw new InvalidArgumentException(
                        "The transports \"$otherName\" and \"$name\" must be different " .
                            'queues with the same DSN, max_crashes, keep_dead and other connection options.',
                    );
                }
            }
            $this->transports->failures->checkFailureStore($name);
            $jobqueueTransports[$name] = $transport;
        }
        if (!$jobqueueTransports) {
            return $pollingPools;
        }

        // A polling pool that reaches --limit or --time-limit only restarts itself. If it ended the command, the main
        // pool would take no messages while it waits for a slow handler to finish.
        return [$poolName => $settings->with(['transports' => array_keys($jobqueueTransports)])] +
            array_map(static fn(PoolSettings $part) => $part->with(['recycleScope' => 'pool']), $pollingPools);
    }

    private function queueOf(string $transport): string
    {
        return $this->transports->find($transport)->queue ?? PollStore::NAME;
    }
}
