<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use JobQueue\JobInfo;

/**
 * The part of an erasure that needs the application. See JobQueue\Queue::setEraser().
 *
 * @internal
 */
final class Eraser
{
    /** The pages are small, because they include the payloads. */
    private const PAGE_SIZE = 50;

    /** @var array<string, JobInfo> by id, the deleted jobs that held the rest of a chain */
    private array $deleted = [];

    public function jobDeleted(JobInfo $job): void
    {
        if (SerializedJob::chainOf(SerializedJob::commandOf(json_decode(Payload::envelopeOf($job) ?? '', true)))) {
            $this->deleted[$job->id] = $job;
        }
        app(ErasedJobHandler::class)->cleanUp($job);
    }

    /** @return array{int, string} */
    public function erase(Queue $driver, array $criteria, array $erased, bool $dryRun): array
    {
        $filter = new ErasureFilter($criteria, $driver);
        [$deleted, $this->deleted] = [array_intersect_key($this->deleted, $erased), []];
        [$count, $rows] = (new FailedJobEraser(app(), $driver))->erase($filter, $erased, $dryRun);
        $lost = collect($deleted)->flatMap(static fn($job) => $filter->unrelatedMembers($job))->all();
        $holders = self::chainHolders($driver, $filter, $erased);
        $problems = [
            'these jobs do not match, but were deleted with an earlier job of their chain' => $lost,
            'a matching job is later in the chain of these jobs, which you can forget or let finish' => $holders,
            'a matching job is later in the chain of these failed jobs, which queue:forget deletes' => $rows,
            'other stores may have matching jobs, so repeat this with' => self::otherStores($driver, $filter, $erased),
        ];
        $describe = static fn(array $items, string $problem) => "$problem: " . implode(', ', $items);

        return [$count, collect($problems)->filter()->map($describe)->implode('; ')];
    }

    /** @return list<string> the ids of the jobs that stay, and have a matching job later in their chain */
    private static function chainHolders(Queue $driver, ErasureFilter $filter, array $erased): array
    {
        [$ids, $after] = [[], null];
        while ($page = $driver->native()->jobs($filter->criteria['queue'] ?? null, 'any', self::PAGE_SIZE, $after)) {
            foreach ($page as $job) {
                if (!isset($erased[$job->id]) && $filter->matchesLaterMember(Payload::envelopeOf($job) ?? '')) {
                    $ids[] = $job->id;
                }
                $after = $job->cursor;
            }
        }

        return $ids;
    }

    /** @return list<string> an option that selects each other store that has matching jobs or cannot be read */
    private static function otherStores(Queue $driver, ErasureFilter $filter, array $erased): array
    {
        $options = [];
        $seen = [$driver->location() => true];
        foreach (array_keys(config('queue.connections')) as $name) {
            try {
                $other = Queue::of(app(), (string) $name);
                if (!$other || isset($seen[$other->location()])) {
                    continue;
                }
                $seen[$other->location()] = true;
                $job = $other->native()->jobs(...$filter->criteria + ['state' => 'any', 'limit' => 1])[0] ?? null;
                // Two DSNs can still lead to the same store.
                if (($job && !isset($erased[$job->id])) || self::chainHolders($other, $filter, $erased)) {
                    $options[] = "--connection=$name";
                }
            } catch (\Exception $e) {
                $options[] = "--connection=$name ({$e->getMessage()})";
            }
        }

        return $options;
    }
}
