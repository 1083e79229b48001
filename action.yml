name: Fencepost
description: Find race conditions and crash bugs in Python code that keeps state in files, SQLite, PostgreSQL or Redis
branding:
  icon: shield
  color: green

inputs:
  files:
    description: Paths of the check files, separated by spaces. They are imported and run without a sandbox.
    required: true
  requirements:
    description: Arguments for `pip install` that provide what the check files import, separated by spaces.
    default: ""
  arguments:
    description: Additional options for `fencepost gate`, separated by spaces, such as `--strict --seed 7`.
    default: ""
  python-version:
    description: The Python version for the checks, 3.11 or newer. Your other steps are not affected.
    default: "3.13"
  artifact:
    description: The name of the results artifact. In a matrix, the job index is appended; otherwise, each use in a workflow needs its own name.
    default: fencepost

outputs:
  verdict:
    description: The verdict, which is `valid`, `invalid` or `unknown`. Empty if the gate did not start.
    value: ${{ steps.gate.outputs.verdict }}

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

    - shell: bash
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
        FILES: ${{ inputs.files }}
        REQUIREMENTS: ${{ inputs.requirements }}
        ARGUMENTS: ${{ inputs.arguments }}
      run: |
        read -r -d '' -a files <<< "$FILES" || true
        read -r -d '' -a requirements <<< "$REQUIREMENTS" || true
        read -r -d '' -a arguments <<< "$ARGUMENTS" || true
        results=$(mktemp -d "$RUNNER_TEMP/fencepost-XXXXXX")
        echo "results=$results" >> "$GITHUB_OUTPUT"
        # This Python needs the variable to find libpython, but setup-python sets it only with update-environment.
        LD_LIBRARY_PATH=$(dirname "$PYTHON")/../lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}
        export LD_LIBRARY_PATH
        "$PYTHON" -m venv "$results/venv"
        "$results/venv/bin/pip" install --quiet "$FENCEPOST" "${requirements[@]}"
        status=0
        # Do not redirect the output: the runner reads the annotations for findings from it.
        "$results/venv/bin/fencepost" gate "${files[@]}" --results "$results/report" "${arguments[@]}" || status=$?
        if [[ -f $results/report/summary.md ]]; then
          cat "$results/report/summary.md" >> "$GITHUB_STEP_SUMMARY"
          "$PYTHON" -c 'import json, sys; print("verdict=" + json.load(open(sys.argv[1]))["verdict"])' \
            "$results/report/verdict.json" >> "$GITHUB_OUTPUT"
        fi
        exit "$status"

    - if: always() && steps.gate.outputs.results != ''
      uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
      with:
        name: ${{ inputs.artifact }}${{ strategy.job-total > 1 && format('-{0}', strategy.job-index) || '' }}
        path: ${{ steps.gate.outputs.results }}/report
        if-no-files-found: ignore
