<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;

/**
 * A PostgreSQL schema that is named like the role becomes the current one as soon as a store creates it. Doctrine's commands would
 * then drop the application's tables in "public" and create them in that schema. For those commands, this Doctrine middleware removes
 * the schema from the search path, unless the application has its tables there or has none yet.
 *
 * @internal
 */
final class SearchPath implements Middleware
{
    public function __construct(private readonly SchemaCommands $commands) {}

    public function wrap(Driver $driver): Driver
    {
        return new class ($driver, $this->commands) extends AbstractDriverMiddleware {
            public function __construct(Driver $driver, private readonly SchemaCommands $commands)
            {
                parent::__construct($driver);
            }

            public function connect(#[\SensitiveParameter] array $params): Connection
            {
                $connection = parent::connect($params);
                if (in_array($params['driver'] ?? null, ['pdo_pgsql', 'pgsql'], true) && preg_match('/^doctrine:(schema|migrations):/', $this->commands->command)) {
                    $connection->exec(sprintf(<<<'SQL'
                        SELECT set_config('search_path', (SELECT string_agg(quote_ident(s), ',') FROM unnest((current_schemas(false))[2:]) s), false)
                        WHERE current_schema() = current_user AND current_schema() IN (%s)
                            AND NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = current_schema() AND tablename !~ '^(jobqueue_.*|%s)$')
                            AND EXISTS (SELECT FROM pg_tables WHERE schemaname = (current_schemas(false))[2])
                        SQL, SchemaFilter::POSTGRES_SCHEMAS, implode('|', SchemaFilter::POSTGRES_NAMES)));
                }

                return $connection;
            }
        };
    }
}
