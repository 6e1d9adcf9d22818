# docs/how-to/ci.md shows how to use this action. Its commands are in ci/action.py, which gets the inputs as variables, so that
# a shell never reads them.
name: onceproof
description: Run a Kafka application under faults, and fail if it loses or repeats a record.
branding: {icon: check-circle, color: purple}
inputs:
  description:
    description: The application's description, relative to `working-directory`.
    default: app.toml
  working-directory:
    description: The folder in which onceproof and the application run.
    default: "."
  quick:
    description: With `true`, the quick battery runs, and with `false` the whole one.
    default: "true"
  kafka:
    description: A release of Kafka, such as `4.1.2`, `4.1.x` or `latest`, instead of the description's.
    default: ""
  runtime:
    description: The runtime of the cluster, `local`, `docker` or `auto`, instead of the description's.
    default: ""
  arguments:
    description: Further options of `onceproof battery`. Quotes work as in a shell, but nothing is expanded.
    default: ""
  artifact:
    description: The name of the artifact with the runs, which must be unique in the workflow. An empty one keeps none.
    default: onceproof
  cache:
    description: With `false`, the installation is neither restored from GitHub's cache nor saved there.
    default: "true"
outputs:
  result:
    description: It is `passed`, `failed`, `undecided` or `incomplete`, or `error` if the battery could not be run.
    value: ${{ steps.battery.outputs.result || steps.install.outputs.result || steps.prepare.outputs.result }}
  headline:
    description: The result and what was found, in one line.
    value: ${{ steps.battery.outputs.headline || steps.install.outputs.headline || steps.prepare.outputs.headline }}
  folder:
    description: The folder with the runs, `campaign.html`, `campaign.json` and `junit.xml`.
    value: ${{ steps.prepare.outputs.folder }}
runs:
  using: composite
  steps:
    - name: Check the inputs
      id: prepare
      shell: bash
      run: exec python3 "$GITHUB_ACTION_PATH/ci/action.py" prepare
      env:
        INPUT_DESCRIPTION: ${{ inputs.description }}
        INPUT_WORKING_DIRECTORY: ${{ inputs.working-directory }}
        INPUT_QUICK: ${{ inputs.quick }}
        INPUT_KAFKA: ${{ inputs.kafka }}
        INPUT_RUNTIME: ${{ inputs.runtime }}
        INPUT_ARGUMENTS: ${{ inputs.arguments }}
        INPUT_ARTIFACT: ${{ inputs.artifact }}
        INPUT_CACHE: ${{ inputs.cache }}
    - name: Restore the installation
      id: restore
      if: inputs.cache == 'true'
      uses: actions/cache/restore@0057852bfaa89a56745cba8c7296529d2fc39830  # v4.3.0
      with:
        path: ${{ steps.prepare.outputs.cache-paths }}
        key: ${{ steps.prepare.outputs.cache-key }}
        restore-keys: ${{ steps.prepare.outputs.cache-prefix }}
    - name: Install onceproof
      id: install
      shell: bash
      run: exec python3 "$GITHUB_ACTION_PATH/ci/action.py" install "$WORK"
      env:
        WORK: ${{ steps.prepare.outputs.work }}
    - name: Run the battery
      id: battery
      shell: bash
      run: exec python3 "$GITHUB_ACTION_PATH/ci/action.py" battery "$WORK"
      env:
        WORK: ${{ steps.prepare.outputs.work }}
    - name: Pack the runs
      id: pack
      if: always() && steps.install.outcome == 'success' && inputs.artifact != ''
      shell: bash
      run: exec python3 "$GITHUB_ACTION_PATH/ci/action.py" pack "$WORK"
      env:
        WORK: ${{ steps.prepare.outputs.work }}
    - name: Keep the runs
      if: always() && steps.pack.outputs.archive != ''
      uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02  # v4.6.2
      with:
        name: ${{ inputs.artifact }}
        path: ${{ steps.pack.outputs.archive }}
        compression-level: 0
    # This comes after the battery, which fetches the application's jars and other releases of Kafka.
    - name: Save the installation
      if: >-
        !cancelled() && inputs.cache == 'true' && steps.install.outcome == 'success'
        && steps.restore.outputs.cache-hit != 'true'
      uses: actions/cache/save@0057852bfaa89a56745cba8c7296529d2fc39830  # v4.3.0
      with:
        path: ${{ steps.prepare.outputs.cache-paths }}
        key: ${{ steps.prepare.outputs.cache-key }}
