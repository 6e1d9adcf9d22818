site_name: onceproof
site_description: Chaos and correctness harness for Kafka pipelines that claim exactly-once
docs_dir: docs
site_dir: site
use_directory_urls: false
exclude_docs: |
  /reference.toml
  /examples/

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
  - pymdownx.tabbed:
      alternate_style: true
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
  - Start here: index.md
  - Running: running.md
  - Your own application:
      - Overview: applications.md
      - Frameworks: frameworks.md
      - Inputs: inputs.md
      - Outputs: outputs.md
      - Models: models.md
      - Formats: formats.md
  - A verdict on a Spark cluster: spark-cluster.md
  - Auditing logs: audit.md
  - New Kafka releases: new-releases.md
  - Python API: python-api.md
  - Compatibility: compatibility.md
  - Lints: lints.md
  - Concepts:
      - The verdict: concepts/verdict.md
      - Anomalies: concepts/anomalies.md
      - Causes: concepts/causes.md
      - How a run works: concepts/how-a-run-works.md
      - Glossary: concepts/glossary.md
  - Writing a scenario: writing-a-scenario.md
  - Reference:
      - Scenario keys: reference/scenario.md
      - Faults: reference/faults.md
      - Commands: reference/commands.md
      - Events and tables: reference/events-and-tables.md
      - JSON: reference/json.md
  - Catalogue: catalogue.md
  - Coverage: coverage.md
  - Contracts: contracts.md
  - Bugs:
      - Overview: bugs.md
      - "Analysis: late requests": analyses/late-requests/analysis.md
  - Bench: bench.md
  - Claims measured: claims.md
  - Extending: extending.md
  - How onceproof is tested:
      - Overview: how-it-is-tested.md
      - Soak: soak.md
  - Development: development.md
