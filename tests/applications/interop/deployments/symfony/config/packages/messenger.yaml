doctrine:
    dbal: {url: 'sqlite:///%env(SITE)%/app.db'}

framework:
    secret: test
    # messenger:stop-workers needs a cache that the releases share.
    cache: {directory: '%env(SITE)%/cache', prefix_seed: shop}
    messenger:
        routing: {stdClass: async}
        transports:
            async: '%env(ASYNC_DSN)%'
            other: 'doctrine://default?queue_name=other'
