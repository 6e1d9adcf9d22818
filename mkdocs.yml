site_name: onceproof
site_description: Chaos and correctness harness for Kafka pipelines that claim exactly-once
docs_dir: docs
site_dir: site
use_directory_urls: false
exclude_docs: |
  /reference.toml
  /hooks.py
  __pycache__/
hooks:
  - docs/hooks.py

theme:
  name: material
  font: false
  icon:
    logo: material/check-decagram-outline
  features:
    - navigation.indexes
    - navigation.sections
    - navigation.top
    - content.code.copy
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: indigo
      toggle:
        icon: material/weather-night
        name: Dark colours
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: indigo
      toggle:
        icon: material/weather-sunny
        name: Light colours

plugins:
  - search

markdown_extensions:
  - admonition
  - attr_list
  - md_in_html
  - tables
  - toc:
      permalink: true
      toc_depth: 3
  - pymdownx.highlight:
      anchor_linenums: true
  - pymdownx.inlinehilite
  - pymdownx.superfences
  - pymdownx.snippets:
      base_path: [docs]
      check_paths: true
      dedent_subsections: true

validation:
  nav:
    omitted_files: warn
    not_found: warn
    absolute_links: warn
  links:
    not_found: warn
    anchors: warn
    absolute_links: warn
    unrecognized_links: warn

nav:
  - onceproof: index.md
  - Guides:
      - Does my application hold?: guides/application.md
      - Does my state stay right?: guides/state.md
      - Did my pipeline lose anything?: guides/pipeline.md
      - Does this Kafka release hold?: guides/release.md
  - Set up:
      - Installation: installation.md
      - Security: security.md
      - A verdict on a Spark cluster: spark-cluster.md
  - Test an application:
      - Test a service that you already have: init.md
      - Your own application: applications.md
      - A Compose project: compose.md
      - Inputs: inputs.md
      - Outputs and models: outputs.md
      - Share groups, deploys, services and windows: shapes.md
      - Formats: formats.md
      - Frameworks and examples: frameworks.md
      - Sinks into Iceberg, Delta and S3: lakes.md
      - Battery, explore and lints: testing.md
      - Test each pull request: ci.md
  - Examine a cluster:
      - Existing clusters: existing-clusters.md
      - Kill your brokers: your-nodes.md
      - Reconcile: reconcile.md
      - Watching pipelines: watching.md
      - Audit: audit.md
  - Test Kafka:
      - Running scenarios: running.md
      - Writing a scenario: writing-a-scenario.md
      - Test another broker: other-brokers.md
      - Catalogue: catalogue.md
      - Tiered storage: tiered-storage.md
      - Hunt: hunt.md
  - Understand a result:
      - The verdict: concepts/verdict.md
      - Anomalies: concepts/anomalies.md
      - Investigating a run: investigating.md
      - How a run works: concepts/how-a-run-works.md
  - See results:
      - Bugs: bugs.md
      - Client libraries: clients.md
      - Benchmarks: bench.md
  - Look up:
      - Commands: reference/commands.md
      - Scenario keys: reference/scenario.md
      - Faults: reference/faults.md
      - Causes: reference/causes.md
      - Reason codes: reference/reasons.md
      - Events, tables and JSON: reference/data.md
      - Python API and pytest: python-api.md
  - Upgrade or contribute:
      - Changelog: CHANGELOG.md
      - Compatibility: compatibility.md
      - Contributing: CONTRIBUTING.md
