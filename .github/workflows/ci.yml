# This workflow has never run, because the project is not on GitHub. It has only been checked with actionlint.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 0" # weekly; adds the browser and soak jobs, and the newest dependencies
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # Runs the README's two commands verbatim: the gate on worker.py and client.py, then the tests.
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.15"
      - run: sudo apt-get update && sudo apt-get install --yes strace
      - run: python3 -m venv .venv && .venv/bin/pip install -q tox-uv && .venv/bin/tox run -e gate
      - run: python3 -m venv .venv && .venv/bin/pip install -q tox-uv && .venv/bin/tox run
      - run: .venv/bin/tox run -e docs
      - run: .venv/bin/tox run -e install
      - if: failure()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: results-${{ github.job }}
          path: fencepost-results # has the regression tests, and the databases of failed chaos experiments
          if-no-files-found: ignore
          include-hidden-files: true

  # All tests that the README's command leaves out.
  slow:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.15"
      - run: sudo apt-get update && sudo apt-get install --yes strace pgbouncer
      - run: pip install tox-uv && tox run -e slow

  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.15"
      - run: pip install tox-uv && tox run -e macos
      - if: failure()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: results-${{ github.job }}
          path: fencepost-results # has the regression tests, and the databases of failed chaos experiments
          if-no-files-found: ignore
          include-hidden-files: true

  # Uses the action as another repository would.
  action:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./
        with:
          files: examples/inbox.py
          arguments: -k "kill or interleave"

  # Installs each extra alone. The newest dependencies are not pinned, so they must not fail a pull request.
  dependencies:
    name: Dependencies
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.15"
      - run: pip install tox-uv && tox run -e lowest
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: tox run -e extras

  # Tests report.html. The runner image includes the browser and its driver.
  browser:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.15"
      - run: pip install tox-uv && tox run -e browser

  # The deep gate, an hour of fault injection, and then the full mutation tests.
  soak:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.15"
      - run: sudo apt-get update && sudo apt-get install --yes strace
      - run: pip install tox-uv && tox run -e gate -- --effort 5
      - run: pip install . && fencepost chaos worker.py --minutes 30 && fencepost chaos client.py --minutes 30
      - run: tox run -e exam -- --effort 1 && tox run -e exam -- --full
