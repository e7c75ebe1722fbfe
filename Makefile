# Everything a person or a pipeline does here has a target; `make help` lists them.
# Needed beforehand: make, bash, npm with any Node from 18 on. The Node that runs Safefile comes with `npm ci`.

SHELL := /usr/bin/env bash
# Without --norc, bash reads its startup files when stdin is a socket, and those fail under -u.
.SHELLFLAGS := --norc -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

bin := $(CURDIR)/node_modules/.bin
# `npm ci` deletes node_modules, so it must not run on the Node inside it.
path_outside := $(subst $(bin):,,$(PATH))
export PATH := $(bin):$(path_outside)
# Set only for recipes, and looked up there: `make help` must work before `make setup`.
redis = export REDIS_SERVER_BIN="$$(scripts/ensure-redis.sh)"

.PHONY: help setup build console-pictures packages install-times generate docs vendor check check-lint check-layers check-types check-protos check-docs test test-quick test-slow test-release test-all test-nfs conformance crash plants linear sim fuzz model coverage mutate run recover demo bench profile soak clean

##@ Build

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

setup: node_modules/.package-lock.json ## install packages, Node 24 and, where none is found, Redis
	@node -e 'process.exit(parseInt(process.versions.node) >= 24 ? 0 : 1)' || { echo "Safefile needs Node 24 and npm could not install it for this platform ($$(node -p 'process.platform + "-" + process.arch')): install Node 24 by hand." >&2; exit 1; }
	@scripts/ensure-redis.sh >/dev/null

# npm writes this file last, so an interrupted install is repeated. A lockfile from a merge is newer: install again.
node_modules/.package-lock.json: package-lock.json
	PATH="$(path_outside)" npm ci --loglevel=error
	@# npm 9 does not link the commands of optional packages.
	@for node in node_modules/node-*/bin/node; do [ ! -x "$$node" ] || ln -sfn "../../$$node" "$(bin)/node"; done
	@touch $@

bundles = dist/console/licenses.txt dist/bundle/licenses.txt clients/cli/bundle/licenses.txt clients/typescript/dist/cjs/package.json
build: setup ## compile everything into dist/
	@scripts/compile.sh
	@$(MAKE) -s $(bundles)
	@ln -sfn ../../clients/cli/bundle/safefile.cjs "$(bin)/safefile"

# The bundlers write these files last.
dist/console/licenses.txt: package-lock.json $(shell find console scripts/console clients/typescript/src/gen clients/typescript/src/coverage.ts)
	@node dist/scripts/console/main.js

bundled = package-lock.json $(shell find scripts/bundle clients/typescript/src services)
dist/bundle/licenses.txt: $(bundled)
	@node dist/scripts/bundle/main.js replica

clients/cli/bundle/licenses.txt: $(bundled) clients/cli/package.json $(shell find clients/cli/src)
	@node dist/scripts/bundle/main.js command

clients/typescript/dist/cjs/package.json: $(wildcard clients/typescript/*commonjs*) $(shell find clients/typescript/src)
	@node clients/typescript/commonjs.mjs

console-pictures: build ## make the pictures in docs/console, by the console's tests in Chromium
	@$(redis) && made=$$(mktemp -d) && trap 'rm -r "$$made"' EXIT && chmod 1777 "$$made" && \
		SAFEFILE_TEST_PICTURES=$$made node scripts/test.mjs test/console/browser && cp "$$made"/* docs/console

# ONLY="server client" for some; REPOSITORY=https://HOST/PATH names the repository in them. See docs/internals/releases.md.
packages: setup ## build all packages into dist/packages, with checksums and a bill of materials
	@scripts/compile.sh packages
	@$(MAKE) -s $(bundles)
	@rm -rf dist/packages && node dist/scripts/packages/main.js dist/packages $(ONLY)

# ONLY=npm, clients or container for a part.
install-times: build ## install each package with empty caches, one at a time, and print its time and size
	@$(redis) && SAFEFILE_TEST_INSTALL_TIMES=1 node --test --test-concurrency=1 --test-reporter=tap dist/test/install/$(or $(ONLY),*).root.release.test.js | sed -nu 's/^ *# installed: //p; /^ *not ok /p; /# SKIP/p'

generate: setup ## generate code from proto/
	@scripts/generate.sh

docs: build ## make the pages and figures that come from protos, settings and bench/RESULTS.md
	@node dist/scripts/docs/main.js

version: build ## set a new version in all packages, lock files, deployment files and pages: make version VERSION=1.2.3
	@node dist/scripts/version/main.js "$(VERSION)"

vendor: setup ## copy the third-party protos from their packages
	@scripts/vendor-protos.sh

clean: ## remove what was built; packages, ./data and ./.tools stay
	@rm -rf dist lib share clients/cli/lib clients/cli/share clients/cli/bundle clients/typescript/dist clients/cli/dist clients/cli/services/dist

##@ Check

check: check-lint check-layers check-types check-protos check-docs check-version ## lint, layers, types, protos, versions, drift of generated code and pages, links

check-lint: setup ## formatting and lint rules
	@biome check --error-on-warnings

check-layers: build ## imports follow scripts/layers/layers.ts and form no circle; no file is over 400 lines of code; no new blind error handler
	@node dist/scripts/layers/main.js
	@node dist/scripts/handlers/main.js

.PHONY: shrink-baseline
shrink-baseline: build ## take the blind error handlers that are gone out of scripts/handlers/baseline.json
	@node dist/scripts/handlers/main.js --shrink

check-types: build ## the compiler's opinion of everything
	@tsc -b console

check-protos: setup ## lint, format, breaking changes and drift of generated code
	@scripts/check-protos.sh

check-docs: build ## made pages are current, and no link or path in docs and comments leads nowhere
	@node dist/scripts/docs/main.js --check

.PHONY: version check-version
check-version: build ## every package, lock file, deployment file and page has the version of package.json
	@node dist/scripts/version/main.js --check

##@ Test

# The name of a test file says its tier. TESTS=test/locks/leases runs the files of every tier there.
# With the target of another tier, TESTS selects within that tier.
test: build ## the fast tier: every RPC and every promise, without root or other toolchains; or the files whose path holds $TESTS
	@$(redis) && node scripts/test.mjs $(or $(TESTS),--tier fast)

quick = $(addprefix test/,locks config errors index/feed storage/journal write/pipeline write/uploads regress system/files) clients/cli/src clients/typescript/src
test-quick: build ## of the fast tier, the tests of the parts, of fixed bugs and of the most used calls
	@$(redis) && node scripts/test.mjs --tier fast $(quick)

test-slow: build ## what CI runs beside `make test`: the tests that guard stored data, and the main job in each library
	@$(redis) && node scripts/test.mjs --tier slow $(TESTS)

long = SAFEFILE_TEST_MINUTES=$${SAFEFILE_TEST_MINUTES:-360}

.PHONY: test-changed test-nightly
# LIST=1 only prints the files.
test-changed: build ## the fast tier, and the slow and nightly files that the changes since $BASE can touch
	@$(redis) && $(long) node scripts/test.mjs --since "$(or $(BASE),HEAD)" --resume $(if $(LIST),--list) $(TESTS)

test-nightly: build ## the nightly tier and all seeded tests of CI, with a new seed; goes on after an interruption
	@$(redis) && $(long) node scripts/test.mjs --tier nightly --new-seed --resume $(TESTS)

# PART=installs runs one of the parts in scripts/test/tiers.ts. Each should end within 30 minutes.
test-release: build ## the rest: old versions, installs, NFS, high counts; goes on after an interruption
	@$(redis) && $(long) SAFEFILE_TEST_LANGUAGES_REQUIRED=1 node scripts/test.mjs --tier release --resume $(if $(PART),--part "$(PART)") $(TESTS)

test-all: build ## all four tiers, and the planted bugs
	@$(redis) && $(long) node scripts/test.mjs

.PHONY: test-times
test-times: ## record in test/times.txt how long each file took in the latest runs
	@cp dist/test-times.txt test/times.txt

# LANGUAGES=go,rust for some; PLANTS=all plants each case's bug for each language, too.
conformance: build ## run one table of cases with the clients of all languages
	@$(redis) && $(if $(LANGUAGES),SAFEFILE_TEST_LANGUAGES="$(LANGUAGES)") $(if $(PLANTS),SAFEFILE_TEST_PLANTS="$(PLANTS)") node scripts/test.mjs test/conformance

##@ Search for faults

# KILLS, ZOMBIES, COMMITS, CUTS (for each of FILE_SYSTEMS, as ext4,xfs,btrfs) say how much; POINTS=all, every error at every call.
crash_counts = $(foreach name,KILLS ZOMBIES COMMITS CUTS FILE_SYSTEMS POINTS,$(if $($(name)),SAFEFILE_TEST_$(name)="$($(name))"))
# The release tier repeats these files at higher counts.
repeated = crash/kill.test contended.slow power-cut.root.slow power-cut-links.root.slow unrecovered.root.slow
crash: build ## kill it, stop it, cut its power, fail each of its calls: make crash KILLS=200 CUTS=50 POINTS=all
	@$(redis) && $(crash_counts) SAFEFILE_TEST_MINUTES=$${SAFEFILE_TEST_MINUTES:-240} node scripts/test.mjs $(addprefix --without ,$(repeated)) test/crash test/faults

# IN=services/storage plants only the bugs whose file matches that pattern.
plants: build ## plant bugs, one at a time, that the tests must find
	@$(redis) && $(if $(IN),SAFEFILE_TEST_PLANTED_IN='$(IN)') node scripts/test.mjs test/plants

# Needs root. MINUTES (2) is its length; where this kernel has no NFS, it runs in an emulated machine and takes longer.
# TOUR=1 runs the tour there instead.
test-nfs: build ## two hosts on a real NFS client of the kernel: kills, a restarted server, a host cut off
	@$(redis) && scripts/test-nfs.sh

# MINUTES (1) for each, CALLERS (10), PATHS (6), KILL_SECONDS (6) between two kills. Needs Go.
# FAILOVER=1 takes the cluster and the events of `make availability` instead, and needs what that needs.
linear: build ## record RUNS histories of callers at two replicas that are killed in turn, and judge whether they are linearizable
	@$(redis) && exec node --enable-source-maps dist/test/linear/main.js

# Needs root and nftables. test/availability/main.ts has the variables, such as NGINX=1.
.PHONY: availability
availability: build ## programs in all languages work on while replicas and Redis servers fail; prints what they notice
	@$(redis) && exec node --enable-source-maps dist/test/availability/main.js

sim: build ## simulate replicas, mishaps and power cuts from SEEDS seeds FROM one on
	@exec node --enable-source-maps dist/test/sim/main.js

.PHONY: sim-meetings
sim-meetings: build ## simulate long calls that meet, in virtual time, from SEEDS seeds FROM one on
	@exec node --enable-source-maps dist/test/sim/meetings.js

# TARGETS=tar,glob for some; MINUTES (10); FROM=SEED INPUTS=1 repeats a failure.
fuzz: build ## feed changed archives, packs, journals, globs and page tokens to their parsers
	@$(redis) && exec node --enable-source-maps dist/test/fuzz/main.js

# SCENARIO="two writers" for one; PLANT="no fence" leaves a rule out; SECONDS (60) for each.
model: build ## search the commit protocol in every order of steps, with kills and power cuts at each
	@exec node --enable-source-maps dist/test/model/main.js

coverage: build ## branches of journal, commit and recovery that the fast tests do not take
	@$(redis) && scripts/coverage.sh

mutate: build ## change journal and commit in small ways that the tests must notice; FILES=storage/journal/frame.js for one
	@$(redis) && scripts/mutate.sh $(FILES)

##@ Run

run: build ## start one replica with its own Redis and a volume in ./data
	@$(redis) && exec node dist/services/run.js

# VOLUME names its directory; settings as for a replica.
ifdef VOLUME
recover: export SAFEFILE_VOLUME_ROOT := $(value VOLUME)
endif
recover: build ## recover a volume after a power cut, before other programs start, and end: make recover VOLUME=/srv/data
	@exec node dist/services/main.js recover

demo: build ## show the story on a real tree
	@$(redis) && exec node dist/demo/main.js

##@ Measure

# bench/README.md has the variables.
bench: build ## measure Safefile against what people would use instead, in up to 45 minutes; CASE=help lists the single cases
	@$(redis) && exec scripts/bench.sh "$(CASE)"

profile: build ## where a replica's processor time goes under durable overwrites; a flame graph in .tools/profile
	@$(redis) && exec node dist/bench/profile/main.js

# MINUTES (60), KILL_SECONDS (60) and SEED say how long, how often, and which; SAFEFILE_BENCH_DIR where. Some GiB an hour.
# RETENTION_MINUTES sets a retention and judges that the store stays flat; RATE limits the calls a second.
# CAPTURE_SECONDS, SNAPSHOT_SECONDS and MIRROR_SECONDS add captures of files from outside, snapshots and a mirror.
# PRODUCTION=1 turns all guards on, and adds a leader, followers, a rotated log and restores.
# It also judges the replicas' memory and the time of snapshots (bench/soak/goals.ts).
soak: build ## an hour of mixed load with a kill every minute; judges every answer, adds to bench/RESULTS.md
	@$(redis) && exec node --enable-source-maps dist/bench/soak/main.js
