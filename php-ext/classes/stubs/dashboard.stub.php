<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * The pages and the JSON API of `jobqueue serve`, for a route of your application. The class checks nobody's identity: the
 * application must authorise each request, and verify the CSRF token of each POST. Only POST requests change the store.
 *
 * @strict-properties
 * @not-serializable
 */
final class Dashboard
{
    private readonly Queue $queue;

    private readonly bool $readOnly;

    private readonly bool $hidePayloads;

    /**
     * @param bool $readOnly reject all changes
     * @param bool $hidePayloads neither send nor search payloads, results and contexts
     */
    public function __construct(Queue $queue, bool $readOnly = false, bool $hidePayloads = false) {}

    /**
     * Returns the status, headers and body of the reply to a request. An invalid request or an unavailable store results in an
     * error reply, not in an exception.
     *
     * @param string $pathAndQuery the percent-encoded path below $basePath, and the query string, as in "/api/jobs?limit=5"
     * @param string $basePath the URL path of the dashboard's page, such as "/admin/jobs"
     * @param string $csrfHeader the header in which the page sends $csrfToken with each POST request
     * @param string $body the request's body, which has the value of a signal
     * @param string $user who is signed in, which is recorded with the pauses and limits that the request sets
     * @phpstan-return array{int, array<string, string>, string}
     */
    public function handle(string $method, string $pathAndQuery, string $basePath, string $csrfHeader, string $csrfToken, string $body, string $user = ""): array {}

    /**
     * For a route that needs no login in development: returns why a request is not local, as with a tunnel or DNS rebinding,
     * or null if it is. This is no protection in production, where a proxy may hide the client.
     *
     * @param string $address the address of the connection's peer (REMOTE_ADDR)
     * @param array $headers the request's headers by name, each a string or a list of strings
     * @phpstan-param array<string|array<string|null>> $headers
     */
    public static function whyNotLocal(string $address, array $headers): ?string {}
}
