# The Makefile includes this file, and defines its variables.

##@ Long tests

.PHONY: gate-flags test-release release-long release-deploy release-packages test-long check-suite test-apache test-store check-url fuzz

LONG = STRANDLINE_LONG=1 $(STATIC) $(if $(filter -race,$(TESTFLAGS)),CGO_ENABLED=1) $(GO) test -count=1 -parallel=2 -timeout 3h -v
FUZZTIME ?= 30s

# A release leaves out the parts whose subject has not changed since the last release. With an empty SINCE, or one
# that this checkout lacks, everything counts as changed.
SINCE = $(shell sed -n 's/^const PreviousRelease = "\(.*\)"$$/\1/p' integration/kit/builds.go)
unchanged = $(and $(SINCE),$(shell git diff --quiet '$(SINCE)' -- $(1) 2>/dev/null && echo yes))
DEPLOYMENT = terraform integration/deploy Makefile .goreleaser.yaml
LEFT_OUT = $(if $(call unchanged,$(DEPLOYMENT)),release-deploy release-packages)

# gate-flags prints the TESTFLAGS of a STAGE of .ci/run. The nightly runs test-table and test-deploy whole.
SHARED = go.mod integration/kit
gate-flags-test = -race=core -count=1
gate-flags-test-table = $(if $(call unchanged,table $(SHARED)),-run=TestExactlyOnceThroughKillsAndPauses ./integration)
gate-flags-test-deploy = $(if $(call unchanged,$(DEPLOYMENT) $(SHARED)),-run=TestTerraformModules)
gate-flags:
	@echo '$(gate-flags-$(STAGE))'

test-release: PARTS = $(filter-out $(LEFT_OUT),$(RELEASE_PARTS))
test-release: export NIGHTLY_FLAGS = -release
test-release: tools tools-deploy ## the tests that .ci/run leaves out; needs root and hours; PARTS=release-long runs one part, and SINCE= also the unchanged ones
	@echo 'not run: $(or $(filter-out $(PARTS),$(RELEASE_PARTS)),nothing)'
	@$(RUN_PARTS)

# These two parts share the tests that call kit.OnlyLong or kit.AllCases.
LONG_SET = STRANDLINE_REQUIRE_TOOLS=1 $(STATIC) $(GO) run ./integration/testrun long

release-long: tools tools-deploy
	TEST_LOAD_FOR=$${TEST_LOAD_FOR:-3m} $(LONG_SET) $(TESTFLAGS)

release-deploy: tools tools-deploy
	./integration/deploy/tools.sh aws-provider moto qemu docker dockerd containerd busybox testcontainers
	$(LONG_SET) -group=deploy $(TESTFLAGS)

# The long form builds all four targets, and upgrades between the packages of two releases. The other runs use Helm 4.
release-packages: tools tools-deploy
	./integration/deploy/tools.sh helm3
	STRANDLINE_REQUIRE_TOOLS=1 $(LONG) -tags deploy -run '^TestRelease$$' ./integration/deploy
	STRANDLINE_REQUIRE_TOOLS=1 TEST_HELM=helm3 $(LONG) -tags deploy -run 'TestHelm|TestChart' ./integration/deploy

SUITE_PACKAGES = ./$(if $(wildcard integration/$(SUITE)/*_test.go),integration/)$(SUITE)

check-suite:
	@[[ -n '$(SUITE)' && -d '$(SUITE_PACKAGES:%/...=%)' ]] || { echo "SUITE=$(SUITE): want a folder of integration/ such as tier, table, or packages such as broker/..." >&2; exit 2; }

test-long: check-suite tools build $(if $(filter table,$(SUITE)),build-table) ## one suite with more seeds, kills and data, as in SUITE=tier or SUITE=broker/...; takes TESTFLAGS
ifeq ($(SUITE),table)
	STRANDLINE_LONG=1 $(TABLE) -timeout 3h -v ./... $(TESTFLAGS)
else
	$(LONG) -tags deploy $(SUITE_PACKAGES) $(TESTFLAGS)
endif

test-apache: $(if $(BINARY),,build) ## Apache Kafka's own integration tests against Strandline; CLASSES chooses some; needs root, a JDK and Maven
	BINARY='$(or $(BINARY),$(BIN))' ./integration/apache/run.sh $(foreach class,$(CLASSES),'$(class)')

# Another program's URL may be in the environment.
check-url:
	@[[ '$(origin URL)' == 'command line' ]] || { echo "name your bucket on the command line, as in make test-store URL=s3://BUCKET/PREFIX" >&2; exit 2; }

# The URL travels in a variable, so neither make nor the shell interprets it.
test-store: export TEST_STORE_URL := $(if $(filter command,$(origin URL)),$(value URL))
test-store: check-url build ## test your own bucket, in a new folder under URL=s3://BUCKET/PREFIX; needs only Go
	$(STATIC) $(GO) build -ldflags=-w -o '$(BIN)-test-store' ./integration/teststore $(OR_HINT)
	@exec '$(abspath $(BIN))-test-store' '$(abspath $(BIN))' "$$TEST_STORE_URL"

fuzz: ## every fuzz target for FUZZTIME, one after the other
	@grep -rlE '^func Fuzz' --include='*_test.go' admin broker internal cmd metadata schema server tiering | xargs -n1 dirname | sort -u | while read -r dir; do \
	  for target in $$(grep -hoE '^func Fuzz[A-Za-z0-9_]+' $$dir/*_test.go | cut -c6-); do \
	    echo "$$dir $$target"; \
	    $(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) ./$$dir || exit 1; \
	  done; done
