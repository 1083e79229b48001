name: Fencepost
description: Find what crashes, races, interrupts and edge times break in code that keeps its state in a database
branding:
  icon: shield
  color: green

inputs:
  files:
    description: what to judge, paths in your repository separated by spaces; they are imported and run, not sandboxed
    required: true
  requirements:
    description: what to install for them, as for pip, separated by spaces
    default: ""
  arguments:
    description: more options of `fencepost gate`, separated by spaces, such as --strict or --seed 7
    default: ""
  python-version:
    description: the Python that runs them, 3.11 or newer; that of your own steps stays as it is
    default: "3.13"
  artifact:
    description: the name of the artifact with the report; a matrix adds the job's index, other repeated uses need their own
    default: fencepost

outputs:
  verdict:
    description: valid, invalid or unknown; empty if the gate did not start
    value: ${{ steps.gate.outputs.verdict }}

# An input never stands in a script: it could end a quotation there. It goes by way of `env`.
# Actions of others are pinned by commit, as a tag can be moved; .github/dependabot.yml keeps them fresh.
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
          echo "::warning::strace could not be installed: power_cut and syscalls will not be tried"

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
        # setup-python sets this only together with PATH, and its Python cannot find libpython elsewhere without it.
        LD_LIBRARY_PATH=$(dirname "$PYTHON")/../lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}
        export LD_LIBRARY_PATH
        "$PYTHON" -m venv "$results/venv"
        "$results/venv/bin/pip" install --quiet "$FENCEPOST" "${requirements[@]}"
        status=0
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
