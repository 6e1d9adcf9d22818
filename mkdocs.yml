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
      - Does my application hold?: tutorials/application.md
      - Does my state stay right?: tutorials/state.md
      - Did my pipeline lose anything?: tutorials/pipeline.md
      - Does this Kafka release hold?: tutorials/release.md
  - Set up:
      - Installation: how-to/install.md
      - Security: explanation/security.md
      - A verdict on a Spark cluster: how-to/spark-cluster.md
  - Test an application:
      - Test a service that you already have: how-to/your-service.md
      - Your own application: reference/applications.md
      - A Compose project: how-to/compose.md
      - Inputs: reference/inputs.md
      - Outputs and models: reference/outputs.md
      - Share groups, deploys, services and windows: reference/shapes.md
      - Formats: reference/formats.md
      - Frameworks and examples: results/frameworks.md
      - Sinks into Iceberg, Delta and S3: results/lakes.md
      - Battery, explore and lints: explanation/batteries.md
      - Test each pull request: how-to/ci.md
  - Examine a cluster:
      - Existing clusters: how-to/existing-cluster.md
      - Kill your brokers: how-to/your-brokers.md
      - Reconcile: reference/reconcile.md
      - Watching pipelines: how-to/watch.md
      - Audit: how-to/audit.md
  - Test Kafka:
      - Running scenarios: reference/running.md
      - Writing a scenario: how-to/write-a-scenario.md
      - Test another broker: how-to/another-broker.md
      - Catalogue: catalogue.md
      - Tiered storage: how-to/tiered-storage.md
      - Hunt: explanation/hunts.md
  - Understand a result:
      - The verdict: explanation/verdict.md
      - Anomalies: explanation/anomalies.md
      - Investigating a run: how-to/investigate.md
      - How a run works: explanation/how-a-run-works.md
  - See results:
      - Bugs: results/bugs.md
      - Client libraries: results/clients.md
      - Benchmarks: results/bench.md
  - Look up:
      - Commands: reference/commands.md
      - Scenario keys: reference/scenario.md
      - Faults: reference/faults.md
      - Causes: reference/causes.md
      - Reason codes: reference/reasons.md
      - Events, tables and JSON: reference/data.md
      - Python API and pytest: reference/python-api.md
  - Upgrade or contribute:
      - Changelog: CHANGELOG.md
      - Compatibility: reference/compatibility.md
      - Contributing: CONTRIBUTING.md
