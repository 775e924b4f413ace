# SPDX-License-Identifier: MIT
#
# A Python worker on the official Debian image. Put the source distribution, libjobqueue-VERSION.tar.gz from
# dist/python, in your application's directory, then:
#   docker build -f python-debian.Dockerfile -t worker .
#   docker run -e JOBQUEUE_DSN=redis://redis --stop-timeout 75 worker

FROM python:3.13-slim-trixie AS build
RUN apt-get update && apt-get install -y --no-install-recommends build-essential pkg-config \
        libmsgpack-c-dev libsqlite3-dev libhiredis-dev libssl-dev zlib1g-dev libpq-dev libmariadb-dev libevent-dev
COPY libjobqueue-*.tar.gz /tmp/
RUN python -m venv /opt/venv && \
    JOBQUEUE_WITH="redis pgsql mysql" /opt/venv/bin/pip install --no-cache-dir /tmp/libjobqueue-*.tar.gz

FROM python:3.13-slim-trixie
RUN apt-get update && apt-get install -y --no-install-recommends \
        libmsgpack-c2 libhiredis1.1.0 libpq5 libmariadb3 libevent-2.1-7t64 && \
    rm -rf /var/lib/apt/lists/* && \
    useradd --create-home app
COPY --from=build /opt/venv /opt/venv
ENV PATH=/opt/venv/bin:$PATH
WORKDIR /app
COPY . .
USER app

# The worker runs as PID 1 and finishes its jobs on SIGTERM.
STOPSIGNAL SIGTERM
CMD ["python", "-m", "jobqueue", "work", "--app=shop.jobs:worker", "--processes=4", "--drain=60", "--timeout-grace=5"]
