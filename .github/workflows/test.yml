name: Test

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        tests: ${{ fromJSON(github.event_name == 'schedule' && '["--all"]' || '["--shard 1", "--shard 2", "--shard 3", "--shard 4", "--shard 5"]') }}
    runs-on: ubuntu-latest
    # Debian 12 has the Redis that the tests compare with. Some tests mount file systems and make namespaces.
    container:
      image: node:26-bookworm
      options: --init --privileged --shm-size 4g
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests of upgrades build earlier releases.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: bash .ci/run ${{ matrix.tests }}
        env:
          # The checkout belongs to another user than the container's.
          GIT_CONFIG_COUNT: 1
          GIT_CONFIG_KEY_0: safe.directory
          GIT_CONFIG_VALUE_0: "*"
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failures-${{ strategy.job-index }}
          path: /tmp/caskade-failure-*

  other-systems:
    strategy:
      fail-fast: false
      matrix:
        # When a system has passed once, set `hasPassed`. From then on its failure blocks a release.
        include:
          - { os: ubuntu-24.04-arm, hasPassed: false, command: npm test }
          - { os: macos-latest, hasPassed: false, command: npm test }
          # The other tests need memory-mapped files and POSIX programs.
          - { os: windows-latest, hasPassed: false, command: node scripts/run.mjs windows-smoke-test }
    runs-on: ${{ matrix.os }}
    continue-on-error: ${{ !matrix.hasPassed }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - run: ${{ matrix.command }}
        shell: bash
        # A release waits for this job even if it may fail.
        timeout-minutes: 40
