# SPDX-License-Identifier: MIT
#
# Builds an image that runs a jobqueue worker. From the root of the source tree:
#   docker build -f examples/deploy/Dockerfile -t jobqueue-worker .
#   docker run -e JOBQUEUE_DSN=redis://redis --stop-timeout 75 jobqueue-worker

FROM debian:12-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
        build-essential autoconf automake libtool autoconf-archive pkg-config \
        libmsgpack-dev libsqlite3-dev libssl-dev zlib1g-dev libhiredis-dev libpq-dev libmariadb-dev
COPY . /src
WORKDIR /src
RUN ./autogen.sh && ./configure --prefix=/usr && make && make install DESTDIR=/out

FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends \
        ca-certificates libmsgpackc2 libsqlite3-0 libssl3 libhiredis0.14 libpq5 libmariadb3 && \
    rm -rf /var/lib/apt/lists/* && \
    install -d -o www-data -g www-data /run/jobqueue
COPY --from=build /out/usr /usr
COPY examples/deploy/handle-job /srv/app/handle-job
RUN ldconfig
USER www-data
WORKDIR /srv/app

# The worker runs as PID 1. It handles SIGTERM and reaps processes orphaned by its jobs.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=30s --timeout=10s CMD ["jobqueue", "workers", "--quiet"]
ENTRYPOINT ["jobqueue"]
CMD ["work", "--queue=high,default", "--processes=4", "--timeout=60", "--timeout-grace=5", "--drain=60", "--output=json", "--ready-file=/run/jobqueue/ready", "--exec=/srv/app/handle-job"]
