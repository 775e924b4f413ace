<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Auth\Access\Gate;
use Illuminate\Contracts\Auth\CanResetPassword;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Http\Request;
use Illuminate\Http\Response;
use JobQueue\Dashboard;
use JobQueue\Laravel\Fallback\Fallback;

/**
 * Serves the dashboard behind the application's login.
 *
 * The extension (JobQueue\Dashboard) produces the pages and the API's replies. This class checks the gates and the CSRF
 * token, adds Laravel's batches and pauses, and logs each change.
 *
 * @internal
 */
final class DashboardController
{
    private const CSRF_HEADER = 'X-CSRF-TOKEN';

    public function __construct(
        private readonly Application $app,
        private readonly Gate $gate,
        private readonly Settings $settings,
    ) {}

    public function __invoke(Request $request): Response
    {
        $isChange = $request->getRealMethod() === 'POST';
        $isDeveloper = $this->authorize($request);
        if (!extension_loaded('jobqueue')) {
            return new Response(Fallback::missingExtension('The dashboard'), 503, ['Content-Type' => 'text/plain']);
        }
        $mayChange = $this->allows('changeJobQueue', $isDeveloper);
        $token = $request->session()->token();
        // The application may have turned off the check in its `web` group.
        abort_if($isChange && !hash_equals($token, (string) $request->header(self::CSRF_HEADER)), 419);

        $settings = $this->settings->dashboard();
        $hidesPayloads = (bool) ($settings['hide_payloads'] ?? false);
        $dashboard = new Dashboard(
            $this->app['queue']->connection(Settings::CONNECTION)->native(),
            readOnly: !$mayChange,
            hidePayloads: $hidesPayloads,
        );
        [$basePath, $pathAndQuery] = self::splitUrl($request);
        // Laravel does not remember an Ajax request as the previous URL. Without this header, a redirect with back() in
        // another tab of the application would lead to the dashboard's API.
        $request->headers->set('X-Requested-With', 'XMLHttpRequest');
        if (!$isChange && preg_match('~^/api/batches(?:/([\w-]+))?(?:\?|$)~', $pathAndQuery, $match)) {
            $batches = $this->app->make(DashboardBatches::class, ['hidesErrors' => $hidesPayloads]);

            return $batches->reply($match[1] ?? null, $request->query->get('after'));
        }

        [$status, $headers, $body] = $dashboard->handle(
            $request->getRealMethod(),
            $pathAndQuery,
            $basePath,
            self::CSRF_HEADER,
            $token,
            $request->getContent(),
            $isChange ? self::userName($request) : '',
        );

        // This tells the page to show its list of batches.
        if ($pathAndQuery === '/api/info' && $status === 200 && $body !== '') {
            $body = json_encode(['batches' => true] + json_decode($body, true));
        }
        // If a whole queue was resumed, and not only some of its jobs, Laravel's own pause has to end too.
        if (
            $status === 200 &&
            !$request->hasAny('name', 'group', 'tag', 'arg') &&
            preg_match('~^/api/queues/([^/?]+)/resume~', $pathAndQuery, $match)
        ) {
            $this->resumeInLaravel(rawurldecode($match[1]), $request->boolean('all'));
        }
        if ($isChange) {
            $this->app['log']
                ->channel($settings['log_channel'] ?? null)
                ->notice("jobqueue dashboard: POST $pathAndQuery", [
                    'user' => $request->user()?->getAuthIdentifier(),
                    'ip' => $request->ip(),
                    'status' => $status,
                ]);
        }

        return new Response($body, $status, $headers);
    }

    /** Aborts unless the user may view the dashboard. Returns whether this is a developer on their own machine. */
    private function authorize(Request $request): bool
    {
        $isDevelopment = $this->app->environment('local');
        $whyNotLocal = null;
        if ($isDevelopment && extension_loaded('jobqueue')) {
            $whyNotLocal = Dashboard::whyNotLocal((string) $request->server('REMOTE_ADDR'), $request->headers->all());
        }
        $isDeveloper = $isDevelopment && !$whyNotLocal;
        if ($this->allows('viewJobQueue', $isDeveloper)) {
            return $isDeveloper;
        }

        if ($whyNotLocal && !$this->gate->has('viewJobQueue')) {
            abort(403, "$whyNotLocal. To open the dashboard from there, define the gate viewJobQueue.");
        }
        abort(403);
    }

    /**
     * Splits /jobqueue/api/jobs?x=1 into /jobqueue and /api/jobs?x=1. The route's own parameter is not used, because it
     * is decoded and would lose an encoded slash in a queue's name.
     *
     * @return array{string, string} the route's prefix, and the rest of the URL with its query string
     */
    private static function splitUrl(Request $request): array
    {
        $segments = explode('/', $request->getPathInfo());
        $prefixLength = substr_count($request->route()->uri(), '/') + 1;
        $prefix = implode('/', array_slice($segments, 0, $prefixLength));
        $path = implode('/', array_slice($segments, $prefixLength));

        return [$request->getBaseUrl() . $prefix, rtrim("/$path?{$request->server('QUERY_STRING')}", '?')];
    }

    /**
     * Returns the name under which a change is recorded: the user's email address, or else their id. A guest has "".
     */
    private static function userName(Request $request): string
    {
        $user = $request->user();
        if (!$user) {
            return '';
        }
        // A strict model throws if its table has no such column.
        $email = $user instanceof CanResetPassword ? rescue($user->getEmailForPasswordReset(...), report: false) : null;

        return (string) ($email ?: "user {$user->getAuthIdentifier()}");
    }

    /** Clears the pause flags in Laravel's cache, which queue:work reads. Older versions of Laravel have none. */
    private function resumeInLaravel(string $queue, bool $all): void
    {
        $manager = $this->app['queue'];
        foreach ([Settings::CONNECTION, ...$this->settings->replaced()] as $connection) {
            if (method_exists($manager, 'resume')) {
                $manager->resume($connection, $queue);
            }
        }
        if ($all && method_exists($manager, 'resumeAll')) {
            $manager->resumeAll();
        }
    }

    /** A gate that is not defined is open only to the developer. Gate::before() applies in either case. */
    private function allows(string $ability, bool $isDeveloper): bool
    {
        return ($isDeveloper && !$this->gate->has($ability)) || $this->gate->allows($ability);
    }
}
