# Builds the release files. For a tag such as v1.2.3, it also attaches them to a draft release on GitHub.
# PIE needs no file of its own: it builds the tagged source, as composer.json describes.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    name: Build on ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container: debian:12
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    steps:
      - name: Install git, auditwheel and patchelf
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates python3-venv
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          python3 -m venv /opt/auditwheel
          /opt/auditwheel/bin/pip install auditwheel patchelf
          ln -s /opt/auditwheel/bin/auditwheel /opt/auditwheel/bin/patchelf /usr/local/bin/
      - uses: actions/checkout@v4
      - name: Check that the tag matches the version
        if: github.ref_type == 'tag'
        run: grep -F "JOBQ_VERSION \"${GITHUB_REF_NAME#v}\"" libjobqueue/include/jobqueue/version.h
      - run: ./dev package
      - run: tools/package-wheel wheels
      - uses: actions/upload-artifact@v4
        with:
          name: wheel-${{ matrix.runner }}
          path: wheels/*.whl
      # dist/python/ has the source distribution for PyPI, which has the same file name as the source archive.
      - if: matrix.runner == 'ubuntu-24.04'
        uses: actions/upload-artifact@v4
        with:
          name: sources
          path: |
            dist/*.tar.gz
            dist/*.tgz
            dist/python/*.tar.gz

  test-wheel:
    name: Test the wheel with Python ${{ matrix.python }} on ${{ matrix.runner }}
    needs: build
    runs-on: ${{ matrix.runner }}
    # These images have no compiler and no client libraries for Redis, PostgreSQL or MariaDB.
    container: python:${{ matrix.python }}-slim
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        python: ["3.11", "3.14"]
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: wheel-${{ matrix.runner }}
      - run: |
          pip install --no-index ./*.whl
          jobqueue version
          python -c 'import jobqueue; jobqueue.Queue("sqlite:queue.db").push("example")'
          jobqueue stats --dsn=sqlite:queue.db

  draft:
    name: Create the draft release
    if: github.ref_type == 'tag'
    needs: test-wheel
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          path: dist
          merge-multiple: true
      - name: Attach the files and their bill of materials
        run: |
          rm -r dist/python
          tools/gen-sbom dist
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" --notes "See CHANGELOG.md." dist/*
        env:
          GH_TOKEN: ${{ github.token }}
