<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Monitoring;

use Illuminate\Auth\AuthenticationException;
use Illuminate\Contracts\Auth\Access\Gate;
use Illuminate\Contracts\Auth\CanResetPassword;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Http\Request;
use Illuminate\Http\Response;
use Illuminate\Routing\Route;
use JobQueue\Dashboard;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Queue;
use Symfony\Component\Routing\Exception\RouteNotFoundException;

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
    private const POLICY_HEADER = 'Content-Security-Policy';
    private const POLICY_ATTRIBUTE = 'jobqueue.policy';

    public function __construct(
        private readonly Application $app,
        private readonly Gate $gate,
        private readonly Settings $settings,
    ) {}

    public function __invoke(Request $request): Response
    {
        $remoteReason = $this->remoteReasonInDevelopment($request);
        $isDeveloper = $this->app->environment('local') && !$remoteReason;
        if (!$this->allows('viewJobQueue', $isDeveloper)) {
            $this->deny($request, $remoteReason);
        }
        if (!extension_loaded('jobqueue')) {
            return new Response(Fallback::missingExtension('The dashboard'), 503, ['Content-Type' => 'text/plain']);
        }

        $mayChange = $this->allows('changeJobQueue', $isDeveloper);
        $token = $request->session()->token();
        // The application may have turned off the CSRF check in its `web` middleware group.
        abort_if(self::isChange($request) && !hash_equals($token, (string) $request->header(self::CSRF_HEADER)), 419);

        return $this->respond($request, $mayChange, $token);
    }

    private function respond(Request $request, bool $mayChange, string $csrfToken): Response
    {
        $isChange = self::isChange($request);
        $settings = $this->settings->dashboard();
        $hidesPayloads = (bool) ($settings['hide_payloads'] ?? false);
        /** @var Queue $driver */
        $driver = $this->app->make('queue')->connection($this->settings->mainConnection());
        $dashboard = new Dashboard($driver->native(), readOnly: !$mayChange, hidePayloads: $hidesPayloads);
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
            $csrfToken,
            $request->getContent(),
            $isChange ? self::userName($request) : '',
        );

        // The log comes first, because the store has changed even if what follows throws.
        if ($isChange && !isset($headers['Jobqueue-Dry-Run'])) {
            $this->logChange($request, $pathAndQuery, $status, $settings['log_channel'] ?? null);
        }
        if ($status === 200) {
            $body = self::announceBatches($pathAndQuery, $body);
            $this->mirrorResume($request, $pathAndQuery);
        }

        $response = new Response($body, $status, $headers);
        $request->attributes->set(self::POLICY_ATTRIBUTE, $response->headers->get(self::POLICY_HEADER));

        return $response;
    }

    /**
     * Undoes a middleware's change of the Content-Security-Policy. A policy that demands a nonce would block the
     * dashboard's script. The dashboard's own policy allows nothing but its own files.
     */
    public static function restorePolicy(RequestHandled $event): void
    {
        $policy = $event->request->attributes->get(self::POLICY_ATTRIBUTE);
        if (is_string($policy)) {
            $event->response->headers->set(self::POLICY_HEADER, $policy);
        }
    }

    private static function isChange(Request $request): bool
    {
        return $request->getRealMethod() === 'POST';
    }

    /** In `local`, developers need no gate, but only on their own machine. Returns why this is another one. */
    private function remoteReasonInDevelopment(Request $request): ?string
    {
        if ($this->app->environment('local') && extension_loaded('jobqueue')) {
            return Dashboard::whyNotLocal($request->server->getString('REMOTE_ADDR'), $request->headers->all());
        }

        return null;
    }

    private function deny(Request $request, ?string $remoteReason): never
    {
        if ($remoteReason && !$this->gate->has('viewJobQueue')) {
            abort(403, "$remoteReason. To open the dashboard from there, define the gate viewJobQueue.");
        }
        // Laravel returns to the requested URL after the login, so that must be the page, and not one of its files.
        if (!$request->user() && $request->route('path') === null && ($login = self::loginUrl($request))) {
            throw new AuthenticationException(redirectTo: $login);
        }
        abort(403);
    }

    /** Returns where the middleware `auth` sends a guest, or null if the application has no login page. */
    private static function loginUrl(Request $request): ?string
    {
        try {
            return (new AuthenticationException())->redirectTo($request) ?? route('login');
        } catch (RouteNotFoundException) {
            return null;
        }
    }

    /** Adds a flag to the reply of /api/info, which makes the page show its list of Laravel's batches. */
    private static function announceBatches(string $pathAndQuery, string $body): string
    {
        if ($pathAndQuery === '/api/info' && $body !== '') {
            return (string) json_encode(['batches' => true] + (array) json_decode($body, true));
        }

        return $body;
    }

    /** If the request has resumed a whole queue, this also ends a pause from Laravel's own queue:pause. */
    private function mirrorResume(Request $request, string $pathAndQuery): void
    {
        $isForWholeQueue = !$request->hasAny('name', 'group', 'tag', 'arg');
        if ($isForWholeQueue && preg_match('~^/api/queues/([^/?]+)/resume~', $pathAndQuery, $match)) {
            // The page encodes some characters twice, so that web servers pass them on.
            $this->resumeInLaravel(rawurldecode(rawurldecode($match[1])), $request->boolean('all'));
        }
    }

    private function logChange(Request $request, string $pathAndQuery, int $status, ?string $channel): void
    {
        $this->app
            ->make('log')
            ->channel($channel)
            ->notice("jobqueue dashboard: POST $pathAndQuery", [
                'user' => $request->user()?->getAuthIdentifier(),
                'ip' => $request->ip(),
                'status' => $status,
            ]);
    }

    /**
     * Splits /jobqueue/api/jobs?x=1 into /jobqueue and /api/jobs?x=1. The route's own parameter is not used, because it
     * is decoded and would lose an encoded slash in a queue's name.
     *
     * @return array{string, string} the route's prefix, and the rest of the URL with its query string
     */
    private static function splitUrl(Request $request): array
    {
        /** @var Route $route */
        $route = $request->route();
        $segments = explode('/', $request->getPathInfo());
        // For the route "jobqueue/{path?}", the prefix has two segments: "" before the leading slash, and "jobqueue".
        $prefixLength = substr_count($route->uri(), '/') + 1;
        $prefix = implode('/', array_slice($segments, 0, $prefixLength));
        $path = implode('/', array_slice($segments, $prefixLength));

        return [$request->getBaseUrl() . $prefix, rtrim("/$path?{$request->server->getString('QUERY_STRING')}", '?')];
    }

    private static function userName(Request $request): string
    {
        $user = $request->user();
        if (!$user) {
            return '';
        }
        // A strict model throws if its table has no such column.
        $email = $user instanceof CanResetPassword ? rescue($user->getEmailForPasswordReset(...), report: false) : null;

        // @phpstan-ignore encapsedStringPart.nonString (an identifier is a number or a string)
        return (string) ($email ?: "user {$user->getAuthIdentifier()}");
    }

    /** Clears the pause flags in Laravel's cache, which queue:work reads. Older versions of Laravel have none. */
    private function resumeInLaravel(string $queue, bool $endsGlobalPause): void
    {
        $manager = $this->app->make('queue');
        // Laravel pauses by connection name, and jobqueue may also serve the names of connections that it replaces.
        foreach ([Settings::CONNECTION, ...$this->settings->replaced()] as $connection) {
            if (method_exists($manager, 'resume')) {
                $manager->resume($connection, $queue);
            }
        }
        if ($endsGlobalPause && method_exists($manager, 'resumeAll')) {
            $manager->resumeAll();
        }
    }

    /** A gate that is not defined is open only to the developer. Gate::before() applies in either case. */
    private function allows(string $ability, bool $isDeveloper): bool
    {
        return ($isDeveloper && !$this->gate->has($ability)) || $this->gate->allows($ability);
    }
}
