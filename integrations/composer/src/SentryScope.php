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
        // A cleanup runs after the listeners of job.exception, which report the error in this scope.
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

    /** Also pops the scopes that the job has left above $scope. */
    private static function pop(HubInterface $hub, Scope $scope): void
    {
        $top = null;
        do {
            $hub->configureScope(static function (Scope $current) use (&$top): void {
                $top = $current;
            });
        } while ($hub->popScope() && $top !== $scope);
    }
}
