# Weekly: builds the Alpine images of examples/docker, and builds jobqueue on macOS. Each build must finish a job.
# ./dev matrix routes tests the Debian images.
name: Platforms

on:
  schedule:
    - cron: "47 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  package:
    name: Build the release files
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container: debian:12
    steps:
      - name: Install git, which the checkout and the packaging need
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: ./dev package
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: dist
          path: dist/

  image:
    name: ${{ matrix.language }} on Alpine
    needs: package
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          - {language: php, release: dist/jobqueue-*.tgz, command: php artisan}
          - {language: python, release: dist/python/libjobqueue-*.tar.gz, command: jobqueue}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - name: Build the image with the example application
        run: |
          cp ${{ matrix.release }} examples/${{ matrix.language }}/
          docker build -f examples/docker/${{ matrix.language }}-alpine.Dockerfile -t worker examples/${{ matrix.language }}
      - name: Check the drivers, finish a job as a non-root user, and stop
        run: |
          docker run --detach --name worker --env JOBQUEUE_DSN=sqlite:/tmp/queue.db worker
          jobqueue() { docker exec worker ${{ matrix.command }} "$@"; }
          test "$(docker exec worker id -u)" != 0
          for driver in sqlite redis postgresql mysql; do jobqueue --version | grep "$driver"; done
          id=$(jobqueue push thumbnail.make '{"file": "cat.jpg", "width": 320}' --track)
          jobqueue wait "$id" --timeout=30
          docker stop worker
          test "$(docker wait worker)" = 0
      - if: always()
        run: docker logs worker

  macos:
    name: ${{ matrix.part }} on macOS
    needs: package
    runs-on: macos-15
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        part: [c, php, python, dev]
    env:
      JOBQUEUE_DSN: sqlite:/tmp/queue.db
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - name: Install the libraries
        run: brew install pkgconf msgpack sqlite hiredis openssl@3 libpq mariadb-connector-c libevent
      - if: matrix.part == 'c'
        run: |
          mkdir build && cd build
          tar xf ../dist/libjobqueue-*.tar.gz --strip-components=1
          ./configure --with-redis --with-pgsql --with-mysql
          make -j3
          id=$(./jobqueue push mail.send '{"to": "ada@example.com"}' --track)
          ./jobqueue work --exec=../examples/deploy/handle-job --stop-when-empty
          ./jobqueue wait "$id" --timeout=5
          python3 ../tests/release/package/check-serve ./jobqueue serve
      - if: matrix.part == 'php'
        run: |
          brew install php
          MAKEFLAGS=-j3 pecl install dist/jobqueue-*.tgz </dev/null
          php --ri jobqueue | grep postgresql
          cd examples/php
          id=$(php artisan push thumbnail.make '{"file": "cat.jpg", "width": 320}' --track)
          php artisan work --processes=2 --stop-when-empty
          php artisan wait "$id" --timeout=5
      - if: matrix.part == 'python'
        run: |
          python3 -m venv "$RUNNER_TEMP/venv"
          export PATH="$RUNNER_TEMP/venv/bin:$PATH"
          JOBQUEUE_WITH="redis pgsql mysql" pip install dist/python/libjobqueue-*.tar.gz
          cd examples/python
          id=$(jobqueue push thumbnail.make '{"file": "cat.jpg", "width": 320}' --track)
          python -m jobqueue work --app=shop.jobs:worker --processes=2 --stop-when-empty
          jobqueue wait "$id" --timeout=5
      - if: matrix.part == 'dev'
        run: |
          brew install bash coreutils flock autoconf autoconf-archive automake libtool node php
          python3 -m venv "$RUNNER_TEMP/venv"
          export PATH="$RUNNER_TEMP/venv/bin:$PATH"
          pip install setuptools pytest
          ./dev demo
          JOBQUEUE_EXTENSION=$PWD/build/php-ext/modules/jobqueue.so ./dev python -m pytest tests/release/fallback
