# `make chaos` runs the main scenario and prints its verdict and the path of its report. `make test` is the gate for each
# change, `make test-changed` runs what an edit affects, and `make test-all` every test. They install what is missing:
# as root, a Docker engine too. `make chaos` writes only to the checkout, the cache and an engine that answers.
# RUNTIME=local or RUNTIME=docker chooses the runtime.

VENV := .venv/bin
# The folder of the scripts in a checkout, or in an unpacked source distribution.
CI := $(firstword $(wildcard ci onceproof/ci))
SCRIPTS := $(wildcard $(CI)/*.sh $(CI)/nightly $(CI)/hunt .ci/run onceproof/compose/*/*.sh)
SEED ?=
SEED_OPTION := $(if $(SEED),--seed $(SEED))
RUNTIME ?=
RUNTIME_OPTION := $(if $(RUNTIME),--runtime $(RUNTIME))
BASE ?= HEAD
WITH_JAVA := bash $(CI)/java.sh
WITHOUT_CLUSTER := $(WITH_JAVA) $(VENV)/pytest -n 2 --dist loadgroup --max-worker-restart 0 tests/mutants tests/unit tests/releases
WITH_CLUSTER := $(if $(RUNTIME),ONCEPROOF_RUNTIME=$(RUNTIME)) $(WITH_JAVA) $(VENV)/pytest tests/chaos $(if $(SEED),--chaos-seed=$(SEED))
# Runs and tests start hundreds of Python processes, and each takes three times as long to start without bytecode.
unexport PYTHONDONTWRITEBYTECODE
export PYTHONPYCACHEPREFIX ?= $(CURDIR)/build/bytecode

.PHONY: chaos test test-changed coverage recordings browser test-programs test-all release-check workflows frameworks lakes score clients contracts mutants conditions check format unit docs setup tools lock hashes package clean

chaos: export ONCEPROOF_NO_PACKAGES := 1
chaos:
	@ONCEPROOF_VENV_EXTENT=runs bash $(CI)/setup.sh $(RUNTIME_OPTION)
	$(VENV)/onceproof run copy-under-fire $(strip $(SEED_OPTION) $(RUNTIME_OPTION))

# The checks need only `tools`, so they run beside the rest of setup. All print to one terminal, so setup is told to print
# lines and not to redraw a table. The mutants run with the unit tests, so that both use one Spark.
test:
	@bash $(CI)/python.sh base
	@TERM=dumb $(MAKE) --no-print-directory --jobs 3 setup browser check
	$(WITHOUT_CLUSTER) -m "not long"
	$(WITH_CLUSTER) -m "not long"

# No test starts after MINUTES, by default one. CLUSTER=1 takes the tests with a cluster, and LIST=1 only names the tests.
test-changed: $(if $(CLUSTER),test-programs,tools)
	@$(if $(RUNTIME),ONCEPROOF_RUNTIME=$(RUNTIME)) $(WITH_JAVA) $(VENV)/python -m tests.changed $(if $(MINUTES),--minutes $(MINUTES)) $(if $(CLUSTER),--cluster) $(if $(LIST),--list)

# The branches of the checks, or of the folders in OF, that no recorded test takes.
coverage: tools
	@$(VENV)/python -m tests.changed.branches $(OF)

# Renews the recordings of the replayed tests and of the mutants. ONLY is an expression for pytest's -k.
recordings: test-programs
	$(WITH_CLUSTER) -m replayed --renew $(if $(ONLY),-k "$(ONLY)")
	$(if $(ONLY),,$(WITH_JAVA) $(VENV)/python -m tests.mutants.record)

browser:
	@bash $(CI)/browser.sh

test-programs: setup browser
	@bash $(CI)/stores.sh
	@bash $(CI)/promtool.sh

# Skips the tests whose pass still holds. No part starts after MINUTES; PARTS has words of the parts' names.
# SHARD=K/N runs the share of the Kth of N machines. RECORD=1 keeps the times by which these shares are cut.
# With NO_SKIPS=1, a test that cannot run here fails. PASSES=FILE carries passes from one clone to the next.
test-all: test-programs
	$(if $(RUNTIME),ONCEPROOF_RUNTIME=$(RUNTIME)) $(WITH_JAVA) $(VENV)/python -m tests.parts $(PARTS) $(if $(SHARD),--shard $(SHARD)) $(if $(MINUTES),--minutes $(MINUTES)) $(if $(RECORD),--record) $(if $(NO_SKIPS),--no-skips) $(if $(PASSES),--passes "$(PASSES)") $(SEED_OPTION)

# The commit HEAD, in a work tree of its own. It is resumed as test-all is, and takes PARTS and MINUTES too.
release-check:
	python3 -B -m tests.release_check $(PARTS) $(if $(MINUTES),--minutes $(MINUTES)) $(SEED_OPTION)

unit: tools
	$(WITH_JAVA) $(VENV)/pytest tests/unit tests/releases -m "not long"

mutants: tools
	@mkdir -p build
	$(WITH_JAVA) $(VENV)/python -m tests.mutants.run build/mutants.md

# Removes each condition of the verifiers that differ from BASE in turn. With BASE= it takes all, for hours.
conditions: tools
	@mkdir -p build
	$(WITH_JAVA) $(VENV)/python -m tests.mutants.conditions --table build/conditions.md $(if $(BASE),--changed-since $(BASE))

# The examples of frameworks under faults, for about an hour. Rewrites the table in docs/results/frameworks.md.
frameworks: setup
	$(VENV)/python -m onceproof.tools.frameworks docs/results/frameworks.md

# A battery for each sink into a lake, for hours. Rewrites the table in docs/results/lakes.md. NEWEST=1 is as for `clients`, and
# SINKS names some of them.
lakes: setup
	$(VENV)/python -m onceproof.tools.lakes docs/results/lakes.md $(SINKS) $(if $(NEWEST),--newest)

# Hunts on six releases with known bugs, for at most three hours. Rewrites the table in docs/results/hunts.md.
score: setup
	$(VENV)/python -m onceproof.tools.score docs/results/hunts.md

# Explores a copier for each client library, for about two hours. Rewrites the table in docs/results/clients.md. With NEWEST=1,
# it takes the newest release of each library in place of the pinned one.
clients: setup
	@bash $(CI)/clients.sh
	$(VENV)/python -m onceproof.tools.libraries docs/results/clients.md $(if $(NEWEST),--newest)

# Rewrites the table of contracts in docs/results/clients.md.
contracts: setup
	$(WITH_JAVA) $(VENV)/python -m tests.chaos.contracts docs/results/clients.md

# Needs Go, unless ACTIONLINT names the program. The steps of action.yml are checked as those of a workflow.
ACTIONLINT ?= go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.7
workflows: tools
	$(ACTIONLINT)
	$(VENV)/python -m tests.github_action | $(ACTIONLINT) -

check: tools
	$(VENV)/ruff check .
	$(VENV)/ruff format --check .
	$(VENV)/mypy
	$(VENV)/mypy --cache-dir .mypy_cache/shop applications/shop/*.py
	$(VENV)/lint-imports
	$(VENV)/shellcheck --external-sources --source-path=SCRIPTDIR $(SCRIPTS)

format: tools
	$(VENV)/ruff check --fix .
	$(VENV)/ruff format .

docs: tools
	$(VENV)/python -m onceproof.tools.manual docs
	NO_MKDOCS_2_WARNING=1 $(VENV)/mkdocs build --strict

setup:
	@bash $(CI)/setup.sh $(RUNTIME_OPTION)

# Java and the Python environment, for what needs no cluster.
tools:
	@bash $(CI)/python.sh
	@$(WITH_JAVA)

# The lock names no index: whoever installs from it uses the index that is configured. runs.txt names the packages of
# the lock that `make chaos` installs.
lock: tools
	$(VENV)/uv pip compile --quiet --universal --generate-hashes --no-emit-index-url --no-header --no-annotate \
	  --python-version 3.11 --extra dev pyproject.toml --output-file requirements.lock
	printf '%s\n' editables hatchling | $(VENV)/uv pip compile --quiet --universal --no-header --no-annotate \
	  --python-version 3.11 --constraint requirements.lock pyproject.toml - | sed 's/==[^ ]*//' >$(CI)/runs.txt
	printf '%s\n' 'uv' | $(VENV)/uv pip compile --quiet --universal --generate-hashes --no-emit-index-url --no-header \
	  --no-annotate --python-version 3.11 --output-file $(CI)/uv.lock -
	printf '%s\n' 'zstandard' | $(VENV)/uv pip compile --quiet --universal --generate-hashes --no-emit-index-url --no-header \
	  --no-annotate --no-deps --python-version 3.8 --output-file $(CI)/zstandard.lock -

# The hashes of the releases that are known: downloads them all, which takes some minutes.
hashes: tools
	$(VENV)/python -m onceproof.tools.pins harness/artifacts/hashes.json

# The wheel and the source distribution, in dist/.
package: tools
	$(VENV)/python -m hatchling build -d dist

clean:
	$(VENV)/onceproof clean
