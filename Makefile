# Every task of this repository. `make` alone lists them; each installs what it needs first.

export PATH := $(CURDIR)/node_modules/.bin:$(PATH)
.DEFAULT_GOAL := help
JEST := NODE_OPTIONS='--experimental-vm-modules --disable-warning=ExperimentalWarning' jest
SOURCES := --conditions=@letterlock/source --disable-warning=ExperimentalWarning

help: ## List these targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-15s %s\n", $$1, $$2 }' Makefile

setup: ## Install packages, and Node 26 where the machine has none; nothing when all is there
	@tools/setup/setup.sh

# Older than a source, it is made anew; the program runs the sources until then.
PROGRAM := .cache/program/current/lib/letterlock.js
$(PROGRAM): $(shell find packages/*/src) $(wildcard packages/*/package.json) package-lock.json | setup
	@node --disable-warning=ExperimentalWarning tools/program/main.ts

program: $(PROGRAM) ## Join the sources of letterlock into files that start in half the time; what changes later runs as it is

build: setup ## Compile packages/*/src to packages/*/dist
	@tsc -b

check: check-format check-lint check-types check-unused check-generated ## Format, lint, types, dead code, generated files

test: check test-quick ## check, and the tests that start no programs: less than five minutes

test-all: check test-unit test-interop test-fuzz test-package faults ## check, and every test that needs no cluster: run it before you push

demo: program ## Show the main job with the real programs over TLS on loopback
	@demo/run.sh

demo-kubernetes: program ## Show the main job on a real Kubernetes: of KUBECONFIG, or one that it boots (root on Linux, Go)
	@demo/run-kubernetes.sh

bench: program ## Measure wraps, opens and full cycles (needs Go)
	@bench/bench.sh $(ARGUMENTS)

bench-core: setup ## Measure a cycle without TLS and HTTP, in half a minute; ARGUMENTS='--size 65536'
	@node $(SOURCES) bench/core.ts $(ARGUMENTS)

bench-agent: program ## Measure the memory of agent and keeper (Linux); ARGUMENTS=keeper
	@bench/agent.sh $(ARGUMENTS)

bench-kubernetes: setup ## Measure admission, enrolment and the start of pods (root on Linux, Go); ARGUMENTS='pod-start --pods 50'
	@bench/kubernetes.sh $(ARGUMENTS)

bench-peers: program ## Measure the same beside OpenBao, in turn (needs Go and pip)
	@bench/peers.sh $(ARGUMENTS)

image: setup ## Make the images of server and agent (ARGUMENTS=--help)
	@node --disable-warning=ExperimentalWarning tools/image/main.ts $(ARGUMENTS)

package: setup ## Build what people install into dist/package: npm packages and executables (ARGUMENTS=--help)
	@node --disable-warning=ExperimentalWarning tools/package/main.ts $(ARGUMENTS)

faults: program ## Kill, stop and cut etcd and replicas under load, and judge the history (needs Go); ARGUMENTS='--seed 2'
	@e2e/faults/run.sh $(ARGUMENTS)

e2e: program ## Run all stories on real Kubernetes: the cluster of KUBECONFIG, or clusters that it boots (root on Linux, Go; STORY=, ROW=, WITHOUT=protection)
	@e2e/run.sh

e2e-ci: program ## Run the stories that CI runs, and name the others
	@e2e/run.sh --ci

mutants: setup ## Change the deciding files in one place at a time; tests must notice (ONLY=packages/core/src/proof/second-factor.ts)
	@node tools/mutants/main.ts $(ONLY)

wycheproof: setup ## Run Wycheproof's vectors (needs cargo for the data)
	@data=$$(tools/wycheproof/fetch.sh) && LETTERLOCK_WYCHEPROOF=$$data $(JEST) --config jest.wycheproof.config.js

golden: setup ## Rewrite the golden files; read the diff before you commit it
	@LETTERLOCK_GOLDEN=rewrite $(JEST) --passWithNoTests --testPathPatterns '\.golden\.test\.ts$$'

generate: setup ## Rewrite the generated files
	@node $(SOURCES) tools/generate/main.ts

# The parts of check and test, by themselves.

check-format: setup
	@prettier --check --log-level warn . && echo 'Format: clean'

check-lint: setup
	@oxlint --deny-warnings

check-types: setup
	@tsc -b && echo 'Types: clean'

check-unused: setup
	@knip --no-config-hints && echo 'Unused: nothing'

check-generated: setup
	@node $(SOURCES) tools/generate/main.ts --check

test-quick: setup
	@$(JEST) --filter ./tools/jest/without-programs.js

test-unit: program
	@$(JEST)

test-package: setup
	@$(JEST) --config jest.package.config.js $(ARGUMENTS)

test-interop: program
	@e2e/interop/run.sh

test-fuzz: program
	@e2e/fuzz/run.sh

.PHONY: help setup program build check test test-all demo demo-kubernetes image e2e e2e-ci bench bench-core bench-agent bench-kubernetes bench-peers faults mutants wycheproof \
	golden generate check-format check-lint check-types check-unused check-generated test-quick test-unit test-interop test-fuzz package test-package
