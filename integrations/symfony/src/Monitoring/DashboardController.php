<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Monitoring;

use JobQueue\Dashboard;
use JobQueue\Symfony\Transport\Transports;
use Psr\Log\LoggerInterface;
use Symfony\Component\HttpFoundation\JsonResponse;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel\Exception\AccessDeniedHttpException;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Core\Authorization\AuthorizationCheckerInterface;
use Symfony\Component\Security\Core\Exception\AccessDeniedException;
use Symfony\Component\Security\Csrf\CsrfToken;
use Symfony\Component\Security\Csrf\CsrfTokenManagerInterface;

/**
 * Serves the dashboard behind the application's login.
 *
 * Viewing needs the role in the setting view_role, and changes need that in change_role. If a role is not configured,
 * only a local request in the environment "dev" has that permission.
 *
 * @internal
 */
final class DashboardController
{
    private const CSRF_HEADER = 'X-CSRF-Token';
    private const CSRF_ID = 'jobqueue';

    /** @param array{transport: ?string, view_role: ?string, change_role: ?string, hide_payloads: bool} $config */
    public function __construct(
        private readonly Transports $transports,
        private readonly array $config,
        private readonly string $environment,
        private readonly LoggerInterface $auditLog,
        private readonly ?AuthorizationCheckerInterface $authorization,
        private readonly ?TokenStorageInterface $tokens,
        private readonly ?CsrfTokenManagerInterface $csrf,
    ) {}

    public function __invoke(Request $request): Response
    {
        $whyNotLocal =
            $this->environment === 'dev' && extension_loaded('jobqueue')
                ? Dashboard::whyNotLocal($request->server->getString('REMOTE_ADDR'), $request->headers->all())
                : null;
        $isLocalDevelopment = $this->environment === 'dev' && !$whyNotLocal;
        if (!$this->isGranted($this->config['view_role'], $isLocalDevelopment)) {
            // The firewall answers AccessDeniedException with its login page.
            if ($this->config['view_role'] !== null && $this->authorization) {
                // The login returns to the last refused URL that was no Ajax request, which must not be the icon.
                if ($request->attributes->getString('path') !== '') {
                    $request->headers->set('X-Requested-With', 'XMLHttpRequest');
                }

                throw new AccessDeniedException("The dashboard needs the role {$this->config['view_role']}.");
            }

            throw new AccessDeniedHttpException(
                ($whyNotLocal ? "$whyNotLocal. " : '') .
                    'The dashboard needs SecurityBundle and a role in jobqueue.dashboard.view_role.',
            );
        }

        $csrf =
            $this->csrf ??
            throw new \LogicException(
                'The dashboard needs framework.session and framework.csrf_protection. Enable both.',
            );
        $isChange = !$request->isMethodSafe();
        if (
            $isChange &&
            !$csrf->isTokenValid(new CsrfToken(self::CSRF_ID, $request->headers->get(self::CSRF_HEADER)))
        ) {
            return new JsonResponse(
                ['error' => ['code' => 'forbidden', 'message' => 'The CSRF token is invalid. Reload the page.']],
                Response::HTTP_FORBIDDEN,
            );
        }

        $transport =
            $this->config['transport'] === null
                ? $this->transports->first()
                : $this->transports->get($this->config['transport']);
        $dashboard = new Dashboard(
            $transport->store,
            readOnly: !$this->isGranted($this->config['change_role'], $isLocalDevelopment),
            hidePayloads: $this->config['hide_payloads'],
        );
        $user = $this->tokens?->getToken()?->getUserIdentifier() ?? 'anonymous';
        [$basePath, $path] = self::splitUrl($request);
        [$status, $headers, $body] = $dashboard->handle(
            $request->getMethod(),
            $path,
            $basePath,
            self::CSRF_HEADER,
            $csrf->getToken(self::CSRF_ID)->getValue(),
            $request->getContent(),
            $user,
        );
        if ($isChange && !isset($headers['Jobqueue-Dry-Run'])) {
            $this->auditLog->notice(
                'jobqueue dashboard: {user} requested {method} {path} (status {status})',
                compact('user', 'path', 'status') + ['method' => $request->getMethod()],
            );
        }

        return new Response($body, $status, $headers);
    }

    private function isGranted(?string $role, bool $isLocalDevelopment): bool
    {
        return $role === null ? $isLocalDevelopment : (bool) $this->authorization?->isGranted($role);
    }

    /**
     * Splits the URL after the route's prefix: "/admin/jobs/api/x?y" may become ["/admin/jobs", "/api/x?y"].
     *
     * The dashboard needs both parts still encoded, but Symfony has decoded the route's parameter `path`. Segments are
     * therefore taken from the end of the URL until they decode to that parameter.
     *
     * @return array{string, string}
     */
    private static function splitUrl(Request $request): array
    {
        $segments = explode('/', $request->getPathInfo());
        $rest = $request->attributes->getString('path');
        $path = '';
        while ($segments && rawurldecode($path) !== "/$rest") {
            $path = '/' . array_pop($segments) . $path;
        }
        $query = $request->server->getString('QUERY_STRING');

        return [$request->getBaseUrl() . implode('/', $segments), $path . ($query === '' ? '' : "?$query")];
    }
}
