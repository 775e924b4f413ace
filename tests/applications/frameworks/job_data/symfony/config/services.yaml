# The whole configuration of the shop. APP_ENV selects the kind of failure transport.
services:
    _defaults: { autowire: true, autoconfigure: true }
    Shop\Handlers: ~
    Shop\OrderCommand: ~

doctrine:
    dbal: { driver: pdo_sqlite, path: '%env(SHOP_DIRECTORY)%/app.db' }

monolog:
    channels: [audit, payments]
    handlers:
        main: { type: stream, path: '%env(SHOP_DIRECTORY)%/default.log', channels: ['!audit', '!payments'] }
        audit: { type: stream, path: '%env(SHOP_DIRECTORY)%/audit.log', channels: [audit] }
        payments: { type: stream, path: '%env(SHOP_DIRECTORY)%/payments.log', channels: [payments] }

jobqueue: { job_log_channels: [payments] }

framework:
    secret: test
    messenger:
        failure_transport: failed
        transports:
            default:
                dsn: 'jobqueue:%env(JOBQUEUE_DSN)%'
                options: &options { max_crashes: '%env(int:SHOP_TRIES)%' }
                retry_strategy: { max_retries: '%env(int:SHOP_RETRIES)%', delay: 0, jitter: 0 }
            supplier:
                dsn: 'jobqueue:%env(JOBQUEUE_DSN)%'
                options: *options
                retry_strategy: { max_retries: 2, delay: 3600000 }
            idle: { dsn: 'jobqueue:%env(JOBQUEUE_DSN)%', options: *options }
            failed: { dsn: 'jobqueue:%env(JOBQUEUE_DSN)%', options: *options }

when@failure_queue:
    framework:
        messenger:
            transports:
                failed: { failure_transport: failed }

when@failure_table:
    framework:
        messenger:
            failure_transport: table
            transports:
                table: 'doctrine://default'
