name: Fencepost
description: Find race conditions and crash bugs in Python code that keeps state in files, SQLite, PostgreSQL or Redis
branding:
  icon: shield
  color: green

# `files`, `requirements` and `arguments` are split into words as in a shell, so quote a word that contains spaces.
# Nothing in them is expanded: neither variables nor wildcards.
inputs:
  files:
    description: Paths of the check files. They are imported and run, so they must be trusted.
    required: true
  requirements:
    description: >-
      Arguments for `pip install` that provide what the check files import. For a PostgreSQL or Redis server, add
      `fencepost[postgres]` or `fencepost[redis]`.
    default: ""
  arguments:
    description: Additional options for `fencepost gate`, such as `--strict -k "kill or interleave"`.
    default: ""
  python-version:
    description: The Python version for the checks, 3.15 or newer. Your other steps are not affected.
    default: "3.15"
  artifact:
    description: >-
      The name of the results artifact. In a matrix, the ID and the index of the job are appended, as in
      `fencepost-test-0`. Other uses in the same workflow run need a name of their own each.
    default: fencepost

outputs:
  verdict:
    description: The verdict, which is `valid`, `invalid` or `unknown`. Empty if the gate did not start.
    value: ${{ steps.summary.outputs.verdict }}

# Inputs reach the scripts through `env`, because interpolating them would allow script injection.
# Third-party actions are pinned by commit, because tags can be moved. Dependabot updates the pins.
runs:
  using: composite
  steps:
    - id: python
      uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
      with:
        python-version: ${{ inputs.python-version }}
        update-environment: false

    - if: runner.os == 'Linux'
      shell: bash
      run: |
        command -v strace > /dev/null && exit 0
        as_root=()
        [[ $(id -u) == 0 ]] || as_root=(sudo --non-interactive)
        "${as_root[@]}" sh -c 'apt-get update -q && apt-get install -qy --no-install-recommends strace' ||
          echo "::warning::could not install strace; the power_cut and syscalls checks will be skipped"

    - id: gate
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
        FENCEPOST: ${{ github.action_path }}
        INPUT_FILES: ${{ inputs.files }}
        INPUT_REQUIREMENTS: ${{ inputs.requirements }}
        INPUT_ARGUMENTS: ${{ inputs.arguments }}
      run: |
        # On Linux, this Python needs the variable to find libpython. setup-python sets it only with update-environment.
        LD_LIBRARY_PATH=$(dirname "$PYTHON")/../lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}
        export LD_LIBRARY_PATH
        # Do not redirect the output: the runner reads the annotations for findings from it.
        exec "$PYTHON" "$FENCEPOST/.ci/action.py"

    - id: summary
      if: always() && steps.gate.outputs.results != ''
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
        RESULTS: ${{ steps.gate.outputs.results }}
      run: |
        [[ -f $RESULTS/summary.md ]] || exit 0
        cat "$RESULTS/summary.md" >> "$GITHUB_STEP_SUMMARY"
        LD_LIBRARY_PATH=$(dirname "$PYTHON")/../lib "$PYTHON" -I -c \
          'import json, sys; print("verdict=" + json.load(sys.stdin.buffer)["verdict"])' \
          < "$RESULTS/verdict.json" >> "$GITHUB_OUTPUT"

    - if: always() && steps.gate.outputs.results != ''
      uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
      with:
        name: ${{ inputs.artifact }}${{ strategy.job-total > 1 && format('-{0}-{1}', github.job, strategy.job-index) || '' }}
        path: ${{ steps.gate.outputs.results }}
        if-no-files-found: ignore
        include-hidden-files: true # the files that show a bug can have names such as .data.tmp
