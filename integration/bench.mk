# The Makefile includes this file, and defines its variables.

##@ Benchmarks

.PHONY: bench bench-kafka bench-tier bench-year bench-uploads bench-journal bench-growth bench-idle bench-partitions bench-age bench-mirror bench-bucket bench-table

bench: ## Go benchmarks of the hot path
	$(GO) test -run '^$$' -bench . -benchmem ./broker/... ./internal/... ./metadata/... ./schema/... ./tiering/...

bench-kafka: ## the README's comparison with a warm Apache Kafka; about 55 minutes; needs make tools, a C compiler, 20 GB of disk and 8 GB in /dev/shm; LOAD=Fetch,CatchUp chooses the loads
	STRANDLINE_REQUIRE_TOOLS=1 $(STATIC) $(GO) test -v ./integration/cost -run '^$$' -bench '^BenchmarkKafka$$' -benchtime 1x -timeout 90m $(TESTFLAGS) -kafka.load='$(LOAD)'

bench-tier: ## the tier with a store as far away as S3, beside plain requests; LOAD=OneReader runs one load
	$(STATIC) $(GO) test ./integration/cost -run '^$$' -bench '^BenchmarkTier$$/$(LOAD)' -benchtime 1x -timeout 30m $(TESTFLAGS)

bench-year: build ## finding a key, a field and a month in a year in a distant store, beside kcat, and erasing a key; three minutes; needs kcat and jq; RECORDS=10000000 is larger, and LOAD=JSON or LOAD=Avro runs one format
	STRANDLINE_REQUIRE_TOOLS=1 TEST_STRANDLINE_BINARY='$(abspath $(BIN))' $(STATIC) $(GO) test ./integration/cost -run '^$$' -bench '^BenchmarkYear$$/$(LOAD)' -benchtime 1x -timeout 0 $(TESTFLAGS) $(if $(RECORDS),-year.records $(RECORDS))

bench-uploads: ## the latency of writes beside uploads to MinIO over TLS, beside the previous release, also with GOMAXPROCS=2; a quarter of an hour; needs make tools; LOAD=Small or LOAD=Large runs one load
	STRANDLINE_REQUIRE_TOOLS=1 $(STATIC) $(GO) test ./integration/cost -run '^$$' -bench '^BenchmarkWritesBesideUploads$$/$(LOAD)' -benchtime 1x -timeout 30m $(TESTFLAGS)

bench-journal: ## the latency of writes and the CPU time, without and with the journal in a distant store; four minutes; LOAD=5MB or LOAD=50MB runs one load
	$(STATIC) $(GO) test ./integration/cost -run '^$$' -bench '^BenchmarkJournal$$/^$(LOAD)' -benchtime 1x -timeout 30m $(TESTFLAGS)

bench-growth: ## adding and replacing brokers under a steady load, with segments of two sizes and a distant store; ten minutes; integration/cost/growth_test.go has flags for other sizes
	$(STATIC) $(GO) test ./integration/cost -run '^$$' -bench '^BenchmarkGrowAndReplace$$' -benchtime 1x -timeout 90m $(TESTFLAGS)

bench-idle: ## CPU, memory and store requests of 6,000 idle partitions, and busy ones, beside an earlier build; five minutes
	$(STATIC) $(GO) test ./integration/cost -run '^$$' -bench '^BenchmarkIdle$$/$(LOAD)' -benchtime 1x -timeout 20m $(TESTFLAGS)

bench-partitions: ## CPU seconds of a failover, a start and a drain with 5,000 and 50,000 partitions, and their ratios
	$(STATIC) $(GO) test -v ./integration/scale -run '^$$' -bench '^BenchmarkGrowth$$/$(LOAD)' -benchtime 1x -timeout 60m $(TESTFLAGS)

bench-age: ## CPU, memory and store requests of the tier's operations after 3,000 and 30,000 hourly uploads; HOURS=300 is quicker
	$(STATIC) $(GO) test -v ./integration/age -run '^$$' -bench '^BenchmarkAge$$' -benchtime 1x -timeout 30m $(TESTFLAGS) $(if $(HOURS),-hours $(HOURS))

bench-mirror: ## an archive and MirrorMaker 2 copy 2 GB from Kafka (LOAD=Copy), and 10,000 idle mirror partitions (LOAD=Idle)
	$(STATIC) $(GO) test ./integration/cost -run '^$$' -bench '^BenchmarkMirror$$/$(LOAD)' -benchtime 1x -timeout 20m $(TESTFLAGS)

bench-bucket: ## a bucket topic beside an ordinary one, in three zones with a distant store, also with real clients; twelve minutes; LOAD=Defaults runs only untuned producers with zstd
	$(STATIC) $(GO) test ./integration/cost -run '^$$' -bench '^BenchmarkBucket$(LOAD)' -benchtime 1x -timeout 30m $(TESTFLAGS)

bench-table: build build-table ## MB of JSON per CPU-second from a topic to its table, the cost of a commit with --latest, and the peak memory
	$(TABLE) -run '^$$' -bench . -benchtime 1x -timeout 30m $(TESTFLAGS) ./integration
