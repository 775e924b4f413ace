# The whole configuration of the test application. Each test has its own directory and chooses the transport.
parameters:
    env(TEST_PLAIN_DSN): 'jobqueue:memory:'

services:
    App\:
        resource: ../src/
        exclude: ../src/{Kernel,Ask,Run,Batched,Entry,Misbehaving,Sync,PlaceOrder,CheckOrder}.php
        autowire: true
        autoconfigure: true
    json_serializer:
        class: Symfony\Component\Messenger\Transport\Serialization\Serializer
        factory: [null, create]

doctrine:
    dbal:
        connections:
            default: { url: '%env(TEST_DATABASE_URL)%', charset: utf8, schema_filter: '~^(?!(public\.)?legacy_)~' }
            messages: { driver: pdo_sqlite, path: '%env(TEST_DIRECTORY)%/messages.db' }
            postgres: { driver: pdo_pgsql, charset: utf8, url: '%env(default::JOBQUEUE_TEST_POSTGRES)%' }
    orm:
        controller_resolver: { auto_mapping: false }
        mappings:
            App: { type: attribute, dir: '%kernel.project_dir%/src', prefix: App }

doctrine_migrations:
    migrations_paths: { Migrations: '%env(TEST_DIRECTORY)%' }

framework:
    secret: test
    mailer: false
    scheduler: false
    serializer: false
    cache:
        directory: '%env(TEST_DIRECTORY)%/cache'
    rate_limiter:
        slow: { policy: fixed_window, limit: 1, interval: 3 seconds, lock_factory: null, storage_service: App\Outage }
    messenger:
        failure_transport: failed
        default_bus: messenger.bus.default
        buses:
            messenger.bus.default: { middleware: [App\Steps] }
            transactional: { middleware: [doctrine_transaction] }
        transports:
            async:
                dsn: '%env(TEST_DSN)%async'
                retry_strategy: { max_retries: 2, delay: 0 }
            high: '%env(TEST_DSN)%high'
            limited: { dsn: '%env(TEST_DSN)%limited', rate_limiter: slow }
            failed:
                dsn: '%env(TEST_FAILURE_DSN)%'
                retry_strategy: { delay: 2000 }
            first: { dsn: '%env(TEST_DSN)%first', failure_transport: second, retry_strategy: { max_retries: 0 } }
            second:
                dsn: '%env(TEST_DSN)%second'
                failure_transport: third
                retry_strategy: { max_retries: 1, delay: 0 }
            third: { dsn: '%env(TEST_DSN)%third', failure_transport: third, retry_strategy: { max_retries: 0 } }
            plain: { dsn: '%env(TEST_PLAIN_DSN)%', retry_strategy: { delay: 200000 } }
            json:
                dsn: '%env(TEST_DSN)%json'
                serializer: json_serializer
                retry_strategy: { max_retries: 2, delay: 0 }
            strict: { dsn: '%env(TEST_DSN)%strict', serializer: App\StrictSerializer }
            doctrine: 'doctrine://messages?queue_name=other'
            sync: 'sync://'
        routing:
            App\Ask: async
            App\Run: async
            App\Sync: async
            App\Batched: async
            App\Misbehaving: async
            App\PlaceOrder: plain
            App\CheckOrder: plain

# For test_dead_budget.py.
when@discarding:
    framework:
        messenger:
            failure_transport: null

# For test_cost.py.
when@quota:
    jobqueue:
        limits:
            - { transport: async, quota: 1000, per: 3600 }
            - { transport: async, group: 'free:*', quota: 100, per: 3600 }

# For tests/applications/frameworks/signals/cases.py.
when@signals:
    framework:
        messenger:
            stop_worker_on_signals: [!php/const SIGUSR1, !php/const SIGUSR2, !php/const SIGHUP, !php/const SIGWINCH]

# For test_inbox.py, on Symfony 8.2.
when@inbox:
    framework:
        messenger:
            identity_stamps: true
            transports:
                high: { inbox: true }
