# What `make lint` asks of the code, through golangci-lint v2. Layering is not
# here: integration/archrules keeps the import table, file sizes and names.
version: "2"

formatters:
  enable:
    - gofumpt
    - golines
  settings:
    gofumpt:
      module-path: strandline
    # It never splits a string, so a search finds each message.
    golines:
      max-len: 120
      tab-len: 2
      reformat-tags: false
  exclusions:
    paths:
      # Each row of these tables ends in a long sentence, for which golines would give every argument a line.
      - metadata/config/(broker|topic)_keys\.go

linters:
  default: none
  enable:
    - errorlint
    - gocognit
    - govet
    - revive
    - staticcheck
    - unused

  settings:
    gocognit:
      min-complexity: 35
    revive:
      rules:
        - name: package-comments
    staticcheck:
      checks:
        - all
        - -QF* # suggestions of taste
        - -ST1000 # revive asks for package comments
        - -ST1003 # Kafka's names are kept as Kafka writes them
        - -ST1016 # a receiver's name may say its role
        - -ST1020 # comments are sentences; their first word is free
        - -ST1021
        - -ST1022

  exclusions:
    # Exceptions go here, and never into comments. Checkouts share the linter's cache, whose findings name the files of
    # the first checkout. Once that is gone, the linter cannot read its comments.
    rules:
      # A test that walks through a scenario reads better in one piece.
      - path: _test\.go
        linters:
          - gocognit
      # Class holds one of the package's sentinels and never a wrapped one.
      - path: tiering/objstore/(errors|guard_store|file/store)\.go
        linters:
          - errorlint
      # What is hidden there is not to be found by errors.Is.
      - path: tiering/objstore/(file/put|objstoretest/server)\.go
        linters:
          - errorlint
      # The cause of an orderly stop is a value that only this package makes.
      - path: server/serve/run\.go
        linters:
          - errorlint
      # Sentences that Apache Kafka's clients are shown, word for word.
      - path: (metadata/controller/placement|broker/security/sasl/session)\.go
        linters:
          - staticcheck
        text: ST1005
      # A wrapped error would be retried, or be explained as a broker's. A comment at each place says which.
      - path: (admin/client/(connection|own_registry)|warehouse/rest)\.go
        linters:
          - errorlint
      # Deprecated functions for formats that are still in use: openssl's traditional keys, S2 and Grafana's first schema.
      - path: (internal/keystore/pem|integration/(process/compressed|deploy/monitoring_files)_test)\.go
        linters:
          - staticcheck
        text: SA1019
      # Each of the equal calls runs another transaction.
      - path: integration/transactions/clients_test\.go
        linters:
          - staticcheck
        text: SA4000

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
