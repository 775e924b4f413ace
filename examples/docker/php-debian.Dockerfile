# SPDX-License-Identifier: MIT
#
# A PHP worker on the official Debian image. Put jobqueue-VERSION.tgz in your application's directory, then:
#   docker build -f php-debian.Dockerfile -t worker .
#   docker run -e JOBQUEUE_DSN=redis://redis --stop-timeout 75 worker

FROM php:8.4-cli-trixie AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
        libmsgpack-c-dev libsqlite3-dev libhiredis-dev libssl-dev zlib1g-dev libpq-dev libmariadb-dev libevent-dev
COPY jobqueue-*.tgz /tmp/
# Laravel's workers need pcntl.
RUN MAKEFLAGS="-j$(nproc)" pecl install /tmp/jobqueue-*.tgz </dev/null && \
    docker-php-ext-enable jobqueue && \
    docker-php-ext-install pcntl

FROM php:8.4-cli-trixie
RUN apt-get update && apt-get install -y --no-install-recommends \
        libmsgpack-c2 libhiredis1.1.0 libpq5 libmariadb3 libevent-2.1-7t64 tzdata && \
    rm -rf /var/lib/apt/lists/*
COPY --from=build /usr/local/lib/php/extensions /usr/local/lib/php/extensions
COPY --from=build /usr/local/etc/php/conf.d /usr/local/etc/php/conf.d
WORKDIR /app
COPY . .
USER www-data

# The worker runs as PID 1 and finishes its jobs on SIGTERM. The fpm and apache images set other signals.
STOPSIGNAL SIGTERM
CMD ["php", "artisan", "work", "--processes=4", "--drain=60", "--timeout-grace=5"]
