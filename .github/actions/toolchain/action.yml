name: toolchain
description: Python, Java and Go in the versions that onceproof supports, whichever the runner has by default.
inputs:
  python:
    description: The version of Python.
    default: "3.13"
  node:
    description: The version of Node.js, for a job that runs the copiers of client libraries.
    default: ""
runs:
  using: composite
  steps:
    - uses: actions/setup-python@a26af69be951a213d495a4c3e4e4022e16d87065  # v5.6.0
      with: {python-version: "${{ inputs.python }}"}
    - uses: actions/setup-java@cf277c60eb25467037889841efdb72551f06f6c3  # v4.9.1
      with: {distribution: temurin, java-version: "17"}
    # Go builds Toxiproxy and actionlint.
    - uses: actions/setup-go@d35c59abb061a4a6fb18e82ac0862c26744d6ab5  # v5.5.0
      with: {go-version: "1.26", cache: false}
    - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020  # v4.4.0
      if: inputs.node != ''
      with: {node-version: "${{ inputs.node }}"}
