<?php

// SPDX-License-Identifier: MIT
// Gives each job its own Sentry scope. See doc/guides/observability.md.

declare(strict_types=1);

namespace JobQueue;

use Sentry\SentrySdk;
use Sentry\State\HubInterface;
use Sentry\State\Scope;

/**
 * Middleware that keeps a job's Sentry user, tags and breadcrumbs out of the events of other jobs.
 * It also sets the tags job.name and job.tags.
 * Add it before other middleware: `$worker->middleware(new SentryScope())`.
 */
final class SentryScope
{
    public function __invoke(Job $job, mixed $payload, callable $next): mixed
    {
        $hub = SentrySdk::getCurrentHub();
        $scope = $hub->pushScope();
        $scope->setTags(self::tagsOf($job));
        // The scope must stay until the listeners of job.exception have reported the error. A deferred callback runs
        // after them, whereas a finally block would run before.
        $job->defer(static fn() => self::pop($hub, $scope));

        return $next();
    }

    /**
     * @internal
     * @return array<string, string>
     */
    public static function tagsOf(Job|JobInfo $job): array
    {
        $tags = $job instanceof Job ? $job->tags : (array) ($job->options['tags'] ?? []);

        return ['job.name' => $job->name, 'job.tags' => $tags ? implode(',', $tags) : '-'];
    }

    /** Pops $scope, and any scopes that the job has pushed and left above it. */
    private static function pop(HubInterface $hub, Scope $scope): void
    {
        $top = null;
        do {
            // This only reads the top scope, for which the hub has no getter.
            $hub->configureScope(static function (Scope $current) use (&$top): void {
                $top = $current;
            });
        } while ($hub->popScope() && $top !== $scope);
    }
}
