# Builds and tests the version in version.h, and publishes it on request. See doc/internals/releasing.md.
#
# It is started by hand, and creates the tag last. Packagist announces a tag at once, and PIE then needs the release's files.
# The commands are in tools/release/, so that ./dev rehearse can run them too.
name: Release

on:
  workflow_dispatch:
    inputs:
      publish:
        description: Publish the release (otherwise only build and test it)
        type: boolean
        default: false

permissions:
  contents: read

concurrency: release

env:
  ACCOUNT: ${{ github.server_url }}/${{ github.repository_owner }}

jobs:
  ready:
    name: Check the tag and the token
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    continue-on-error: ${{ !inputs.publish }}
    environment: release
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # with the tags
          persist-credentials: false # Git would prefer them to SPLIT_TOKEN
      - run: tools/release/check-tag "v$(tools/release/version)"
      - if: ${{ !cancelled() }}
        run: gh auth setup-git && tools/release/publish check-access "$ACCOUNT"
        env:
          GH_TOKEN: ${{ secrets.SPLIT_TOKEN }}

  ci:
    needs: ready
    uses: ./.github/workflows/ci.yml

  check:
    needs: ready
    uses: ./.github/workflows/nightly.yml

  sources:
    needs: ready
    uses: ./.github/workflows/release-step.yml
    with:
      step: sources

  binaries:
    needs: sources
    strategy:
      fail-fast: false
      matrix:
        step: [debian-12, debian-13, wheel, php-modules]
    uses: ./.github/workflows/release-step.yml
    with:
      step: ${{ matrix.step }}

  installations:
    needs: binaries
    strategy:
      fail-fast: false
      matrix:
        step: [composer, site, compile-source, compile-pecl, compile-pie, compile-sdist]
    uses: ./.github/workflows/release-step.yml
    with:
      step: ${{ matrix.step }}

  # ARM64, Alpine and macOS have never run. If one fails, the release lacks its files.
  other-platforms:
    needs: binaries
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04-arm]
        step: [debian-12, debian-13, wheel, php-modules, alpine-wheel]
        include:
          - {runner: ubuntu-24.04, step: alpine-wheel}
    uses: ./.github/workflows/release-step.yml
    with:
      step: ${{ matrix.step }}
      runner: ${{ matrix.runner }}
      optional: true

  macos:
    needs: binaries
    runs-on: macos-15
    continue-on-error: true
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: required-{sources,wheel}-X64
          path: dist
          merge-multiple: true
      - name: Build the wheel, and test it without the libraries that it bundles
        timeout-minutes: 90
        run: |
          JOBQUEUE_CLIENTS=$PWD/dist/clients tools/package/wheel-macos build/release/python dist/python/*.tar.gz
          rm -r dist/clients
          brew uninstall --ignore-dependencies msgpack hiredis
          tests/release/package/check-wheel build/release/python
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: optional-macos-wheel
          path: build/release/
          overwrite: true

  assemble:
    needs: [installations, other-platforms, macos]
    uses: ./.github/workflows/release-step.yml
    with:
      step: assemble
      artifacts: "{required,optional}-*"

  # The draft comes before the registries, because it is the only upload that can be undone.
  draft:
    name: Attach the files to a draft release
    if: inputs.publish
    needs: [ci, check, assemble]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: required-assemble-X64
          path: dist
      - run: tools/release/publish draft dist/github dist/notes.md
        env:
          GH_TOKEN: ${{ github.token }}

  pypi:
    name: Publish on PyPI
    needs: draft
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: required-assemble-X64
          path: dist
      - uses: pypa/gh-action-pypi-publish@dc37677b2e1c63e2034f94d8a5b11f265b73ba33 # v1.14.2
        with:
          packages-dir: dist/pypi
          skip-existing: true # so that an interrupted upload can be repeated

  tag:
    name: Publish the Composer packages, then the release and its tag
    needs: pypi
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: required-assemble-X64
          path: dist
      - run: gh auth setup-git && tools/release/publish composer dist/github "$ACCOUNT"
        env:
          GH_TOKEN: ${{ secrets.SPLIT_TOKEN }}
      - run: tools/release/publish tag
        env:
          GH_TOKEN: ${{ github.token }}

  pages:
    name: Publish the documentation site
    needs: tag
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: required-site-X64
          path: dist
      # A repeated job needs a new name, because the deployment rejects two artifacts of one name.
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with:
          name: pages-${{ github.run_attempt }}
          path: dist/site
      - uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
        with:
          artifact_name: pages-${{ github.run_attempt }}
