# SPDX-License-Identifier: MIT
#
# A Python worker on the official Alpine image. Put the source distribution, libjobqueue-VERSION.tar.gz from
# dist/python, in your application's directory, then:
#   docker build -f python-alpine.Dockerfile -t worker .
#   docker run -e JOBQUEUE_DSN=redis://redis --stop-timeout 75 worker

FROM python:3.13-alpine AS build
RUN apk add --no-cache build-base linux-headers pkgconf \
        msgpack-c-dev sqlite-dev hiredis-dev openssl-dev zlib-dev libpq-dev mariadb-connector-c-dev libevent-dev
COPY libjobqueue-*.tar.gz /tmp/
RUN python -m venv /opt/venv && \
    JOBQUEUE_WITH="redis pgsql mysql" /opt/venv/bin/pip install --no-cache-dir /tmp/libjobqueue-*.tar.gz

FROM python:3.13-alpine
RUN apk add --no-cache msgpack-c hiredis libpq mariadb-connector-c libevent && \
    adduser -D app
COPY --from=build /opt/venv /opt/venv
ENV PATH=/opt/venv/bin:$PATH
WORKDIR /app
COPY . .
USER app

# The worker runs as PID 1 and finishes its jobs on SIGTERM.
STOPSIGNAL SIGTERM
CMD ["python", "-m", "jobqueue", "work", "--app=shop.jobs:worker", "--processes=4", "--drain=60", "--timeout-grace=5"]
