name: Test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: debian:12
      # The tests create namespaces, mounts and nftables rules.
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        # A change runs ci, a manual start full, and the schedule each part of soak.
        tests: >-
          ${{ fromJSON(github.event_name == 'schedule' && '["soak lint", "soak simulation", "soak checkers",
          "soak postgresql", "soak cassandra", "soak arm64", "soak fuzz", "soak nemesis", "soak year", "soak threads basic",
          "soak server", "soak transfer", "soak engines", "soak centres", "soak pod"]'
          || github.event_name == 'workflow_dispatch' && '["full"]' || '["ci"]') }}
    steps:
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - uses: actions/cache/restore@v4
        id: cache
        with:
          path: |
            ~/.cache
            build-results
          key: test-${{ matrix.tests }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: |
            test-${{ matrix.tests }}-
            test-
      # It ends before the job does, so that the failures and the cache are saved.
      - run: ./test ${{ matrix.tests }}
        timeout-minutes: 340
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failures-${{ strategy.job-index }}-${{ github.run_attempt }}
          path: build-results/failures
          if-no-files-found: ignore
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: |
            ~/.cache
            build-results
          key: ${{ steps.cache.outputs.cache-primary-key }}
