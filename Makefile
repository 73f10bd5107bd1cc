# Two commands for a newcomer: `make run` builds and serves on 127.0.0.1:9092, `make test` runs all ordinary tests.
GO        ?= go
DATA      ?= ./data
LISTEN    ?= 127.0.0.1:9092
HTTP      ?= 127.0.0.1:9292
SEEDS     ?= 20000
SEED      ?=
FUZZTIME  ?= 10s
CUTS      ?= 500
TIME      ?= 60m
ROUNDS    ?= 5
SCALE     ?= full
TURN      ?= 3s
REF       ?= HEAD
VERSION   ?= $(shell ./packaging/version.sh)
LDFLAGS   := -X main.version=$(VERSION) -X main.revision=$(shell ./packaging/version.sh commit)

CASES_PART := ^Test(A(1|4|11|13)|B[135]|C[17]|D[24]|E[12]|F(1b|2|3|4Full|6|8)|G[135]|H4|I[45])[A-Z]

# Every target compiles with the flags of the daemon, so that all share one set of compiled packages, also between
# checkouts. Only what needs cgo turns it on.
export CGO_ENABLED := 0
export GOFLAGS     := $(filter-out -trimpath,$(shell $(GO) env GOFLAGS 2>/dev/null)) -trimpath

# Tests with daemons spend much of their time waiting, so more packages and tests run at once than there are cores.
CORES            := $(shell getconf _NPROCESSORS_ONLN)
PACKAGES_AT_ONCE ?= $(shell echo $$(( $(CORES) + 2 )))

# franz-go backs off under a mutex, and a simulated clock stands still while anyone waits for one. With this tag its
# mutexes are channels, which are slower, so the daemon and the benchmarks go without it.
TEST_TAGS = synctests

# The time limit only ends a test that hangs, so it leaves room for a slow and busy machine. `make lint` has go vet.
# A target that repeats one of these flags overrides it.
TEST    = $(GO) test -tags $(TEST_TAGS) -vet=off -timeout 60m -p $(PACKAGES_AT_ONCE)
WAITING = -parallel $(PACKAGES_AT_ONCE)

# Packages start in the order given, so the longest come first. Those below fuzz/ belong to `make sweeps`.
PKG = ./cmd/sekali ./internal/broker . $$($(GO) list ./... | grep -v '^sekali/fuzz/')
RUN =

# Property tests repeat from run to run; `make soak` and `make properties` draw fresh seeds.
export RAPID_SEED ?= 1

.PHONY: example-postgres compat-console demo bench-sekalitest
.PHONY: cluster bench bench-compare bench-kafka bench-peers build cases cases-part check clean compat compat-ecosystem \
	bench-ids compat-kafka compat-part cover damage fuzz fuzz-smoke lint model power properties race race-part run sim soak test \
	test-portable cluster-test cluster-cases cluster-full bench-cluster bench-partitions

build: ## the one binary, ./sekali, statically linked
	$(GO) build -ldflags '$(LDFLAGS)' -o sekali ./cmd/sekali

# A target belongs to the first subject that matches its name.
DAILY    := build|run|demo|cluster|test|sweeps|lint|race-part|sim|cluster-test|compat-part|bench-compare|install|clean|help-all
SUBJECTS := Daily=^($(DAILY))$$;Benchmarks=^bench;Real clients=^(compat|example);Models=model$$|^year
SUBJECTS := $(SUBJECTS);Real daemons under faults=^(cluster|cases|single-faults|mistakes|power|soak)
SUBJECTS := $(SUBJECTS);Other tests=^(test|race|check|fuzz|properties|damage|cover);Packages and deployment=.
LIST = awk -F':.*\#\# ' -v subjects='$(SUBJECTS)' -v shown=$(1) ' \
	BEGIN { n = split(subjects, all, ";"); for (i in all) { split(all[i], s, "="); name[i] = s[1]; rule[i] = s[2] } } \
	/^[a-z0-9-]+:.*\#\# / { for (i = 1; $$1 !~ rule[i]; i++); rows[i] = rows[i] sprintf("  %-22s %s\n", $$1, $$2) } \
	END { for (i = 1; i <= n && i <= shown; i++) printf "%s\n%s", name[i], rows[i] }' $(MAKEFILE_LIST)

.PHONY: help help-all
help:
	@$(call LIST,1)

help-all: ## all targets, by subject
	@$(call LIST,99)

run: build ## build and serve on LISTEN, data in DATA; the console and the HTTP API on HTTP, unless it is empty
	./sekali serve --listen $(LISTEN) --data $(DATA) $(if $(HTTP),--http $(HTTP))

demo: ## payments over a link that loses acknowledgements, with and without idempotence; the console until Ctrl-C
	@$(GO) run ./cmd/demo

cluster: build ## build and run three nodes on 127.0.0.1:9092 to 9094 until Ctrl-C, data in DATA-cluster
	@./packaging/cluster.sh ./sekali $(DATA)-cluster

test: ## the ordinary tests; or PKG=./segment, and RUN=Trim for the tests of that name, slow ones too
	@$(if $(RUN),$(TEST) -run '$(value RUN)',TEST_SWEEPS=skip TEST_SLOW=skip $(TEST)) $(WAITING) $(PKG)

.PHONY: sweeps
sweeps: ## the fault simulations below fuzz/, the slow tests, and those that try every crash point, damaged place or state
	@TEST_SWEEPS=skip $(TEST) $(WAITING) $$($(GO) list ./fuzz/... | grep -vx sekali/fuzz)
	@sweeps=$$(./fuzz/sweeps.sh) && $(TEST) $(WAITING) -run $$sweeps

# The broker's other tests, and all of the store's, keep their files in memory.
BROKER_ON_DISK = ^Test(Franz(Idempotent|Group|ExactlyOnce|Transactions)|RelativeFilesDoNotFollowChdir|RestoredClaim.*)$$
PORTABLE       = $(TEST) -tags sekali_portable,$(TEST_TAGS) -timeout 10m

test-portable: ## the storage and broker tests that use real files, on the portable file layer, the one that macOS uses
	$(GO) vet -tags sekali_portable ./internal/vfs
	$(PORTABLE) ./internal/vfs ./segment ./internal/storage/wal ./internal/storage/idrun
	$(PORTABLE) -run '$(BROKER_ON_DISK)' ./internal/broker

RACE = CGO_ENABLED=1 $(TEST) -race -tags sekali_check,$(TEST_TAGS)

race: ## all ordinary tests under the race detector, costly invariant checks on
	$(RACE) -p $(CORES) -timeout 25m ./...

race-part: race-broker race-logs ## the race detector on the packages that share the daemon's state, without the sweeps

# Each half is a step of CI.
.PHONY: race-broker race-logs
race-broker:
	TEST_SWEEPS=skip $(RACE) -p 3 -timeout 15m ./internal/broker ./internal/engine ./internal/group ./meta ./internal/storage/store \
		$(addprefix ./internal/,base/actor access/audit access/oauth base/buf cluster/peer/... cli/consume cli/produce) \
		$(addprefix ./internal/,metrics node blob/s3 tier tier/tierread share/serve broker/shareapi)
	$(RACE) -timeout 10m -run 'Append|Call|Scan|Lent' .

race-logs:
	TEST_SWEEPS=skip $(RACE) -p 2 -timeout 15m ./internal/cluster/replica ./internal/storage/plog ./segment ./coord ./internal/cluster

check: ## the rules of the house, the documented Go names and the module file
	$(TEST) ./internal/testkit/tidy
	$(GO) build ./internal/testkit/documented
	$(GO) mod tidy -diff

lint: check ## the rules of the house, go vet, golangci-lint on the files added after the release, and deadcode
	$(GO) vet ./...
	./.ci/lint
	./.ci/deadcode

fuzz-smoke: ## every fuzz target for FUZZTIME, one after the other; or those whose file or name matches ONLY
	./fuzz/smoke.sh $(FUZZTIME) '$(ONLY)'

fuzz: ## every fuzz target for ten minutes
	./fuzz/smoke.sh 10m

# A run fails if it has not met each kind of event, and fewer than 250 seeds can miss the rare ones.
sim: ## SEEDS seeds of one node, more with small sequences, half as many of a cluster, planted faults; or SEED=4711
ifeq ($(SEED),)
	sweeps=$$(./fuzz/sweeps.sh ./fuzz/sim) && $(TEST) -v -count=1 -timeout 120m -run '^TestCanary|'$$sweeps \
		-skip TestCanaryMirrorTarget -args -seeds=$(SEEDS) -txnseeds=$(SEEDS) -recipeseeds=$(SEEDS) -ways=5 -plants
	$(TEST) -v -tags sekali_smallseq,$(TEST_TAGS) ./fuzz/sim -count=1 -timeout 120m -run '^TestSimulation$$' \
		-args -seeds=$$(( $(SEEDS) / 10 + 250 ))
	$(TEST) -v ./fuzz/internal/trio -count=1 -timeout 120m -args -seeds=$$(( ($(SEEDS) + 1) / 2 )) \
		-lasting=$$(( ($(SEEDS) + 1) / 2 )) -plants
else
	$(TEST) -v ./fuzz/sim -count=1 -run '^TestSimulation$$' -args -seed=$(SEED)
	$(TEST) -v ./fuzz/internal/trio -count=1 -run '^TestCluster$$' -args -seed=$(SEED)
endif

model: ## the explicit-state models of replication and transactions: their deep searches, and SEEDS random walks
	$(TEST) -v ./fuzz/internal/replication ./fuzz/internal/transactions -args -deep -walks=$(SEEDS)

.PHONY: tier-model
tier-model: ## tiering: 10,000 seeds with a failing bucket, and planted violations of the B invariants
	$(TEST) ./fuzz/sim/tiersim -count=1 -v -timeout 30m -args -seeds=10000 -plants

.PHONY: mirror-model
mirror-model: ## the mirror: its models, a promotion after each of its writes, and planted violations of the M invariants
	$(TEST) ./internal/mirror/cut -count=1 -run Model -args -seeds=300
	$(TEST) ./fuzz/sim/mirror -count=1 -run 'Model|EveryWrite|Canary' -args -stride=1 -plants
	$(TEST) ./internal/mirror/policy -count=1 -run TestCanary -args -plants
	$(TEST) ./fuzz/sim -count=1 -run TestCanaryMirrorTarget -args -plants

.PHONY: queue-model
queue-model: SEEDS = 10000
queue-model: ## queues: planted violations of Q1 to Q13, and SEEDS seeds of the models, of one node and of three
	$(TEST) ./internal/share -count=1 -run TestModel -args -seeds=$(SEEDS)
	$(TEST) ./internal/group -count=1 -run TestQueueModel -args -queue-seeds=$(SEEDS)
	$(TEST) -v ./fuzz/sim/queue -count=1 -timeout 120m -args -seeds=$(SEEDS) -plants

properties: ## every property test with fresh seeds and a hundred times its cases
	./fuzz/properties.sh 100

cases: build ## the cases of fuzz/cases/README.md at full size on a real disk, and a few power cuts (as root)
	SEKALI_SIZE=full $(TEST) -count=1 -timeout 40m -v ./fuzz/cases
	./fuzz/power/run.sh -cuts=4

cases-part: build ## a part of that: the quicker cases of every kind at full size (as root)
	SEKALI_SIZE=full $(TEST) -count=1 -timeout 10m -v ./fuzz/cases -run '$(CASES_PART)'
	./fuzz/power/run.sh -cuts=2

cluster-test: build ## three daemons under producers and a group, through kills, pauses, restarts and an emptied node
	$(TEST) -count=1 -timeout 10m -v ./fuzz/cluster -args -sekali '$(CURDIR)/sekali'

.PHONY: cluster-reads
cluster-reads: TIME = 10m
cluster-reads: build ## TIME of reads at the log start, beside aborts and every remover, on one daemon and on three
	$(TEST) -count=1 -timeout 0 -v ./fuzz/cluster -run '^TestReads' -args -sekali '$(CURDIR)/sekali' -read-for $(TIME)

.PHONY: cluster-heal
cluster-heal: build ## five daemons under load; two are destroyed in turn, and their replicas are rebuilt without a command
	$(TEST) -count=1 -v ./fuzz/cluster -run '^TestHeal' -args -sekali '$(CURDIR)/sekali' -heal

RELEASE_060 := 60ee3eae
RELEASE_070 := afa5241d

.PHONY: cluster-upgrade
cluster-upgrade: build ## from 0.8.0 and 0.7.0, and back, under load, with kills; 0.6.0 is refused; or SEKALI_RELEASED=FILE for the latest
	released=$$(./packaging/released.sh) && $(TEST) -count=1 -timeout 20m -v ./fuzz/cluster -run '^TestUpgrade' \
		-args -sekali '$(CURDIR)/sekali' -released "$$released"
	released=$$(SEKALI_RELEASED= ./packaging/released.sh $(RELEASE_070)) && $(TEST) -count=1 -timeout 20m -v ./fuzz/cluster \
		-run '^TestUpgrade' -args -sekali '$(CURDIR)/sekali' -released "$$released"
	released=$$(SEKALI_RELEASED= ./packaging/released.sh $(RELEASE_060)) && $(TEST) -count=1 -v ./fuzz/cluster \
		-run '^TestTooOldToRoll' -args -sekali '$(CURDIR)/sekali' -released "$$released"

cluster-cases: build ## the longer cases of a cluster: a stalled, full or old etcd, a new disk, a lost marker; needs strace
	SEKALI_SIZE=full $(TEST) -count=1 -timeout 45m -v ./fuzz/cluster -run '^TestCase' -args -sekali '$(CURDIR)/sekali' $(ARGS)
	SEKALI_SIZE=full $(TEST) -count=1 -v ./internal/broker -run 'CutOffCoordinator$$'

.PHONY: cluster-damage bench-cluster-release
cluster-damage: ROUNDS = $(if $(SEED),1,300)
cluster-damage: build ## ROUNDS clusters killed in mid-write, each with one node's files harmed, with the table; or SEED=7
	$(GO) run ./fuzz/cluster/clusterdamage -sekali ./sekali -rounds $(ROUNDS) -seed $(or $(SEED),1) $(ARGS)

.PHONY: cluster-ids
cluster-ids: build ## 50 million message ids through kills, power cuts and a replaced node (as root); or ARGS='-millions 5'
	$(GO) run -exec 'unshare --mount' ./fuzz/cluster/manyids -sekali ./sekali $(if $(SEED),-seed $(SEED)) $(ARGS)

.PHONY: cluster-power
cluster-power: build ## 50 power cuts of one node and of all three under a heavy load (as root); or ARGS='-cuts 4'
	$(GO) run -exec 'unshare --mount' ./fuzz/cluster/powercuts -sekali ./sekali $(if $(SEED),-seed $(SEED)) $(ARGS)

.PHONY: single-faults
single-faults: build ## each single fault on each node and link, without a command (as root); or ONLY='^slow disk', SEED=7
	$(GO) run ./fuzz/cluster/singlefaults -sekali ./sekali -only '$(ONLY)' $(if $(SEED),-rounds 1 -seed $(SEED)) $(ARGS)

.PHONY: year
year: ## a year on three nodes under a fast clock, with daily restarts: nothing may grow with age
	$(TEST) ./internal/broker -count=1 -v -timeout 30m -run '^TestYear$$' -args -days=365

.PHONY: mistakes
mistakes: ROUNDS = $(if $(SEED),1,300)
mistakes: REF =
mistakes: ## ROUNDS mistakes of an operator who then runs all advice, with the table; or SEED=7, or REF=COMMIT's daemon
	$(GO) run ./fuzz/cluster/mistakes -rounds $(ROUNDS) -seed $(or $(SEED),1) -ref '$(REF)' $(ARGS)

cluster-full: build ## three daemons whose disks fill, on ext4 and xfs, with restarts (as root)
	released=$$(./packaging/released.sh a2ef75b) && $(TEST) -count=1 -timeout 30m -v ./fuzz/cluster -run '^TestFull$$' \
		-args -sekali '$(CURDIR)/sekali' -filled-by "$$released"

power: build ## CUTS power cuts under a busy daemon on ext4 and xfs, each followed by a check of every record (as root)
	./fuzz/power/run.sh -cuts=$(CUTS)

damage: ## a data directory damaged in each region of every file in five ways, with the table; or make damage SEED=2
	SEKALI_SIZE=full SEED=$(SEED) $(TEST) -count=1 -timeout 30m -v -run '^TestDamage$$' ./internal/fsck
	SEKALI_SIZE=full $(TEST) -count=1 -timeout 30m -run '^TestRepairOfInterleavedTransactions$$' ./internal/fsck

soak: build ## properties, cases H1 to H5 in full, simulator, fuzzers, kills and power cuts for TIME; one table (as root)
	./fuzz/soak.sh $(TIME)

compat: build ## seven clients against the daemon
	./compat/run.sh

compat-part: build ## every real client and nearly every scenario once
	./compat/run.sh -part

.PHONY: examples
examples: build ## each folder of examples/, outside the checkout: its linter, type checker and tests; or ARGS=python
	./examples/check.sh $(ARGS)

.PHONY: compat-cluster
compat-cluster: build ## clients, Kafka Streams and Kafka Connect on three nodes whose leaders and coordinators are killed
	./compat/run.sh -run '/(failover|describe|cluster-.*)$$'
	./compat/ecosystem/run.sh connect-cluster

.PHONY: compat-mirror compat-mirror-part
compat-mirror: build ## switches and promotions from Apache Kafka and sekali, through kills and late markers; or ARGS='-run ^sekali/'
	./compat/mirror/run.sh $(ARGS)

compat-mirror-part: build ## a part of that: one promotion from three sekali nodes to three, without Java
	./compat/mirror/run.sh -run sekali/promote-01

.PHONY: compat-tier compat-tier-part
TIER_TEST = s3=$$(./compat/tier/server.sh $(S3)) && \
	$(TEST) -count=1 -timeout 10m -v ./fuzz/cluster/tiering $(1) -args -sekali '$(CURDIR)/sekali' -s3 "$$s3"
compat-tier: build ## tiering to rclone's S3 server through kills, an outage and the loss of all disks; or S3=minio
	./compat/tier/libraries.sh
	$(call TIER_TEST,$(ARGS))

compat-tier-part: build ## a part of that, with franz-go alone
	$(call TIER_TEST,-short -run 'Disaster|Server|WrongKey|WithoutTiering')

.PHONY: compat-queue
compat-queue: build ## queues: workers in Go, HTTP and Java through pauses and kills; stock clients; import and export
	./compat/queue/run.sh $(ARGS)

.PHONY: compat-oauth compat-keycloak
compat-oauth: build ## Java, librdkafka, franz-go and a mirror with tokens of oidc-provider, through expiry and a new key
	./compat/oauth/run.sh

compat-keycloak: build ## the same with Keycloak
	./compat/oauth/run.sh keycloak

.PHONY: compat-versions
compat-versions: build ## releases of Java's client, librdkafka, franz-go and sarama since 2021; or ARGS='-run ^sarama'
	./compat/versions/run.sh $(ARGS)

example-postgres: build ## transfers in PostgreSQL and a topic, through kills of program, daemon and database at every step
	./compat/postgres/run.sh

compat-console: build ## every page of the console in headless Chromium beside Java clients: light, dark and on a phone
	./compat/console/run.sh

compat-ecosystem: build ## Kafka Connect's exactly-once source and Flink's exactly-once sink through kills of the daemon
	./compat/ecosystem/run.sh

compat-kafka: build ## the same and a raw differential against Apache Kafka 4.4.0; Kafka's own tools against the daemon
	./compat/run-kafka.sh

bench: build ## each layer beside its floor, held against its goal: a table in bench/results; or ROUNDS=1
	$(GO) run ./bench/run floors -rounds $(ROUNDS)
	-$(GO) run ./bench/run partitions -rounds $(ROUNDS) -turn $(TURN) -sides sekali,written,baseline

bench-compare: build ## this tree against the commit REF, in turn; fails if it is more than 5 % worse
	./bench/compare/run.sh $(REF) $(ARGS)

bench-kafka: build ## commits per second beside Apache Kafka 4.4.0 with one Java client, in turn
	$(GO) run ./bench/run commits $(ARGS)

bench-peers: build ## beside Apache Kafka 4.4.0 and NATS JetStream: table and plots in bench/results; or ROUNDS=1 SCALE=small
	./bench/peers/run.sh $(ROUNDS) $(SCALE) $(TURN)
	-$(GO) run ./bench/run partitions -rounds $(ROUNDS) -turn $(TURN)

.PHONY: bench-worker
bench-worker: build ## the Go API's worker beside franz-go's loop and Kafka Streams; or ARGS='-rows many-keys'
	$(GO) run ./bench/run worker $(ARGS)

bench-ids: ## message ids beside NATS JetStream and beside no ids: rates, and memory for each id
	./bench/peers/ids.sh

# Sets the shell's variable "released" to the daemon of REF, or to nothing without one. A comparison with it gets a page
# of its own, which git ignores.
BUILD_REF   = released=$(if $(REF),$$(./packaging/released.sh $(REF)))
AGAINST_REF = $(if $(REF),-released "$$released" -page bench/results/$@-paired.md)

.PHONY: bench-many-ids
bench-many-ids: REF =
bench-many-ids: build ## up to 200 million message ids: memory, start, rates and latency; or ARGS='-rows six -six 20'
	$(BUILD_REF) && $(GO) run ./bench/run ids $(AGAINST_REF) $(ARGS)

bench-sekalitest: ## from sekalitest.Start to the first acknowledged record, beside franz-go's kfake
	$(GO) test -C bench/peers -run '^$$' -bench . -benchtime 100x ./start

# Pebble allocates its caches through cgo, and would be at a disadvantage without it.
.PHONY: bench-embedded
bench-embedded: ## sekali.Open beside Pebble, tidwall/wal, Badger and NATS in one process; or ARGS='-bench Write -sides sekali'
	CGO_ENABLED=1 $(GO) test -C bench/peers -run '^$$' -bench . ./embedded $(ARGS)

bench-partitions: build ## many partitions, a slow disk and three nodes beside Apache Kafka 4.4.0; or ARGS='-rows p128'
	$(GO) run ./bench/run partitions $(ARGS)

.PHONY: bench-pipeline
bench-pipeline: REF =
bench-pipeline: build ## payments through three secured nodes and a worker, beside Apache Kafka; or ARGS='-long 30m'
	$(GO) build -o dist/bench-billing ./bench/internal/pipeline/billing
	$(if $(REF),./bench/internal/pipeline/billing/build-against.sh $(REF) dist/bench-billing-released)
	$(BUILD_REF) && $(GO) run ./bench/run pipeline $(AGAINST_REF) $(ARGS)

.PHONY: bench-readme
bench-readme: RUNS = 3
bench-readme: build ## the five rows of the README beside Apache Kafka, as the range of RUNS runs; or ARGS='-warm 10m'
	$(GO) build -o dist/bench-billing ./bench/internal/pipeline/billing
	$(GO) build -o dist/bench-run ./bench/run
	./bench/readme/run.sh $(RUNS) $(ARGS)

.PHONY: bench-oauth
bench-oauth: build ## throughput with OAuth and the audit log against SCRAM without
	$(GO) run ./bench/run oauth $(ARGS)

.PHONY: bench-queue
bench-queue: build ## jobs beside PostgreSQL and Redis, share consumers beside Kafka; or ARGS='-rows claims', JOBS='-rows plain-1'
ifeq ($(ARGS),)
	$(GO) build -C bench/peers -o ../../dist/bench-jobs ./jobs
	dist/bench-jobs $(JOBS) || [ $$? = 1 ] # 1 is a missed target, which the page shows
endif
ifeq ($(JOBS),)
	$(GO) run ./bench/run queue $(ARGS)
endif

.PHONY: bench-racks
bench-racks: build ## reads from followers: the share of bytes from the own rack, and the delay beside the leader's
	$(GO) run ./bench/run racks $(ARGS)

.PHONY: bench-search
bench-search: build ## a text search through 2 GiB beside kcat and grep, and a lookup by message id
	$(GO) run ./bench/run search $(ARGS)

.PHONY: bench-mirror
bench-mirror: build ## the mirror's catch-up beside MirrorMaker 2, the age of its cuts, a promotion; or ARGS='-rows age'
	$(GO) run ./bench/run mirror $(ARGS)

.PHONY: bench-tier
bench-tier: build ## tiering: cold reads, acknowledgements, a new replica, a restore and a start; or ARGS='-rows s3'
	s3=$$(./compat/tier/server.sh $(S3)) && $(GO) run ./bench/run tier -s3 "$$s3" $(ARGS)

.PHONY: bench-bucket
bench-bucket: build ## tiering: a bucket that answers 503, a long history and a slow consumer; or ARGS='-rows slow'
	s3=$$(./compat/tier/server.sh $(S3)) && $(GO) run ./bench/run bucket -s3 "$$s3" $(ARGS)

.PHONY: bench-load
bench-load: build ## heavy load, consumers and stalls beside Apache Kafka 4.4.0, with a plot; or ARGS='-rows cold'
	$(GO) run ./bench/run load $(ARGS)

bench-cluster: build ## failover, throughput and memory of three nodes beside Apache Kafka 4.4.0; or ARGS='-sides sekali'
	$(GO) run ./bench/run cluster $(ARGS)

.PHONY: bench-size
bench-size: build ## failover, stop and start of three nodes with up to 12,000 partitions; or ARGS='-rows 1000'
	$(GO) run ./bench/run size $(ARGS)

bench-cluster-release: build ## failover, throughput, restart and healing beside the latest release: a table in bench/results
	released=$$(./packaging/released.sh) && \
		$(GO) run ./bench/run cluster -released "$$released" -turn 2s $(ARGS)

cover: ## the ordinary tests, and the share of statements that they run
	$(TEST) -coverprofile=cover.out ./... && $(GO) tool cover -func=cover.out | tail -1

.PHONY: docs-site
docs-site: ## the manual as a site with search, in site/; needs Python
	./packaging/site/build.sh

clean: ## remove the binary, dist/, site/ and cover.out
	rm -rf sekali cover.out dist site

include packaging/packaging.mk
