<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use JobQueue\Internal\QueueInternals;

/**
 * Decides what a job passes on to the later jobs of its chain or batch: its tags, and an "origin", which identifies the
 * job and its arguments. JobOptions::inheriting() applies these to a dispatch.
 *
 * In the chain [ExportUser, SendArchive], suppose that the first job has the tag User:42. The second inherits it, so
 * `jobqueue forget`, the command that erases one person's data, finds both (see Eraser).
 *
 * @internal
 */
final class Inheritance
{
    /** @return array<string, mixed> what $job passes on, as the argument of JobOptions::inheriting() */
    public static function from(Job $job): array
    {
        $native = $job->native();
        // The payload's key '$arguments' has the job's arguments by name, such as {"userId": 42}. See Payload.
        $arguments = json_encode((object) $native->payload['$arguments'], JSON_PARTIAL_OUTPUT_ON_ERROR);

        return [
            'tags' => $native->tags,
            'origin' => QueueInternals::formatOrigin(
                $job->driver()->native(),
                $native->id,
                $arguments,
                $native->context['$origin'] ?? null,
            ),
            // In the chain [A, a batch, B], the batch's last job dispatches B. Each job of the batch therefore carries
            // what B inherits from A.
            'afterBatch' => $job->payload()[JobOptions::CHAIN_FIELD] ?? null,
        ];
    }

    /**
     * Adds the inherited tags to a job's own. It skips a tag that names a batch, and any tag of a kind that the job has
     * itself: a job with User:43 does not inherit User:42.
     */
    public static function mergeTags(array $own, array $inherited): array
    {
        $kindOf = self::kindOf(...);
        $ownKinds = array_map($kindOf, $own);
        $isInherited = static fn(string $tag) => !JobOptions::batchIdIn($tag) &&
            !in_array($kindOf($tag), $ownKinds, true);

        return JobOptions::storableTags([...$own, ...array_filter($inherited, $isInherited)]);
    }

    /** Returns "User" for the tag "User:42", and "" for a tag without a colon. */
    private static function kindOf(string $tag): string
    {
        return substr($tag, 0, (int) strrpos($tag, ':'));
    }
}
