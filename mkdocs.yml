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
  - Tutorials:
      - Does my application hold?: tutorials/application.md
      - Does my API lose events?: tutorials/outbox.md
      - Can two events of one user meet?: tutorials/race.md
      - Does this Kafka release hold?: tutorials/release.md
  - How to test your application:
      - Install onceproof: how-to/install.md
      - A service that you already have: how-to/your-service.md
      - Export samples: how-to/samples.md
      - Record samples from your own test: how-to/record.md
      - Redis and other servers: how-to/dependencies.md
      - A Compose project: how-to/compose.md
      - A Docker image: how-to/image.md
      - Spring with Avro and PostgreSQL: how-to/spring.md
      - Kafka Streams: how-to/kafka-streams.md
      - A Flink jar: how-to/flink.md
      - A connector: how-to/connector.md
      - A Spark job: how-to/spark.md
      - State against a query: how-to/state.md
      - A sink into Iceberg or Delta: how-to/lake.md
      - A database sink: how-to/database.md
      - Change data capture: how-to/cdc.md
      - Calls of an HTTP API: how-to/http.md
      - On your own cluster: how-to/existing-cluster.md
      - Every error of every request: how-to/explore.md
      - From pytest: how-to/pytest.md
      - In CI: how-to/ci.md
  - How to use a result:
      - Investigate a run: how-to/investigate.md
      - Resolve an unknown: how-to/unknown.md
      - Write a report for your team: how-to/report.md
  - How to examine production:
      - Find what was lost: how-to/reconcile.md
      - Watch pipelines: how-to/watch.md
      - Audit transactions: how-to/audit.md
      - Use a Spark cluster: how-to/spark-cluster.md
  - How to test a broker:
      - A release candidate: how-to/release-candidate.md
      - Another broker: how-to/another-broker.md
      - Kill your own brokers: how-to/your-brokers.md
      - Tiered storage: how-to/tiered-storage.md
      - Write a scenario: how-to/write-a-scenario.md
      - Add a fault: how-to/extend.md
  - Explanation:
      - How a run works: explanation/how-a-run-works.md
      - The verdict: explanation/verdict.md
      - Anomalies: explanation/anomalies.md
      - Batteries, explorations and lints: explanation/batteries.md
      - Hunts: explanation/hunts.md
      - Security: explanation/security.md
  - Reference for descriptions:
      - Applications: reference/applications.md
      - Inputs: reference/inputs.md
      - Outputs: reference/outputs.md
      - Episodes: reference/episodes.md
      - The sweep: reference/sweep.md
      - The sweep of brokers: reference/broker-sweep.md
      - Requests: reference/requests.md
      - Models: reference/models.md
      - Stores: reference/stores.md
      - Formats: reference/formats.md
      - Share groups, deploys, services and windows: reference/shapes.md
      - All keys: reference/scenario.md
      - Targets and timing: reference/scenarios.md
      - Faults: reference/faults.md
      - Shipped scenarios: catalogue.md
  - Reference for commands:
      - Commands: reference/commands.md
      - Running scenarios: reference/running.md
      - Reconcile: reference/reconcile.md
      - The ledger: reference/ledger.md
      - Audit: reference/audit.md
      - TLS, SASL and ACLs: reference/connections.md
      - Spark: reference/spark.md
      - Platforms and runtimes: reference/installation.md
      - Python API: reference/python-api.md
  - Reference for results:
      - Glossary: reference/glossary.md
      - Causes: reference/causes.md
      - Reason codes: reference/reasons.md
      - Events, tables and JSON: reference/data.md
  - Results:
      - Bugs: results/bugs.md
      - Frameworks: results/frameworks.md
      - Sinks into lakes: results/lakes.md
      - Client libraries: results/clients.md
      - Public services: results/services.md
      - Which bugs a hunt finds: results/hunts.md
      - Benchmarks: results/bench.md
      - A sample analysis: results/sample-analysis/analysis.md
      - A sample ticket: results/sample-analysis/ticket-1.md
  - Upgrade or contribute:
      - Changelog: CHANGELOG.md
      - Compatibility: reference/compatibility.md
      - Contributing: CONTRIBUTING.md
