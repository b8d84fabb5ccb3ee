# golangci-lint v2.15.0, as .ci/run installs it. It runs the standard linters and the
# linters below. Each exclusion says why. `golangci-lint fmt` repairs the layout, and
# `golangci-lint run --fix` repairs some findings.
version: "2"

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    # Bugs that compile.
    - asasalint # []any given to a variadic ...any: Call(ctx, fn, args) sends one argument
    - bidichk
    - durationcheck
    - errorlint # == and type assertions on errors that may be wrapped
    - forcetypeassert # a failed assertion would take the node down
    - gosec
    - makezero
    - nilnesserr
    - noctx # dials and requests that no context can end
    - reassign
    - wastedassign
    # Shape.
    - depguard # which package may import which
    - forbidigo
    - funlen # a function fits a screen
    - gochecknoinits # importing a library must do nothing
    - godox # unfinished work is an issue, not a comment
    - gomoddirectives # a replace works here, and breaks programs that import the module
    - iface
    - unparam
    # Text.
    - dupword
    - godot
    - misspell
    - nolintlint # a //nolint names its linter and says why
    - revive
    # One way to say it, the current one.
    - copyloopvar
    - gocritic
    - intrange
    - mirror
    - modernize
    - perfsprint
    - predeclared
    - unconvert
    - usestdlibvars
    # Tests.
    - testableexamples # an example without output is not run
    - tparallel
    - usetesting

  settings:
    depguard:
      # The layers of the library are in test/layouttest/layers_test.go, which checks them. A pattern
      # ending in $ is one package, otherwise a prefix. Each list is checked by itself; a file can be in several.
      rules:
        core:
          list-mode: lax
          files:
            - "!${config-path}/cmd/**"
            - "!${config-path}/examples/**"
            - "!${config-path}/bench/**"
            - "!${config-path}/mpregprom/**"
            - "!${config-path}/mpregotel/**"
            - "!${config-path}/dashboards/**"
            - "!${config-path}/test/compare/workloads/**"
            - "!${config-path}/test/integrations/**"
            - "!${config-path}/test/oncalltest/**"
          deny:
            - pkg: github.com/prometheus
              desc: "a program that embeds a node should carry only the code that it uses: metrics are in mpregprom"
            - pkg: go.opentelemetry.io
              desc: "a program that embeds a node should carry only the code that it uses: tracing is in mpregotel"
            - pkg: github.com/alecthomas/kong
              desc: "the command line is in cmd/mpreg"
        everywhere:
          list-mode: lax
          deny:
            - pkg: unsafe
              desc: "memory safety is worth more here than nanoseconds"
            - pkg: math/rand$
              desc: "use math/rand/v2"
            - pkg: github.com/pkg/errors
              desc: "use errors and fmt.Errorf with %w"
        logging:
          list-mode: lax
          files: ["!$test"]
          deny:
            - pkg: log$
              desc: "use log/slog, through the logger that was injected"
        dotenv:
          list-mode: lax
          files: ["${config-path}/internal/config/dotenv/*.go"]
          deny:
            - pkg: os$
              desc: "dotenv does no I/O"
        pure:
          list-mode: lax
          files:
            - "${config-path}/internal/plan/*.go"
            - "${config-path}/internal/gossip/*.go"
            - "${config-path}/internal/route/*.go"
            - "!$test"
          deny:
            - pkg: net$
              desc: "plan, gossip and route do no I/O"
            - pkg: net/http
              desc: "plan, gossip and route do no I/O"
            - pkg: os$
              desc: "plan, gossip and route do no I/O"
            - pkg: github.com/gorilla/websocket
              desc: "plan, gossip and route do no I/O"
        users:
          list-mode: lax
          files: ["${config-path}/cmd/**", "${config-path}/examples/**", "${config-path}/mpreggrpc/example/**"]
          allow: # the command line shares its rules with the web UI and the node
            - github.com/mpreg/mpreg/internal/buildinfo
            - github.com/mpreg/mpreg/internal/diagnosis
            - github.com/mpreg/mpreg/internal/health
            - github.com/mpreg/mpreg/internal/testkit # test/layouttest keeps it to tests
          deny:
            - pkg: github.com/mpreg/mpreg/internal
              desc: "other programs need the same as the command line and the examples: export it"

    dupword:
      comments-only: true # a test's text may well say the same twice

    errcheck:
      exclude-functions:
        # Documented never to fail.
        - (*bytes.Buffer).Write
        - (*strings.Builder).Write
        - (hash.Hash).Write

    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: "wait for a condition, a channel or a timer with a context; in a test use testing/synctest"
        - pattern: ^testing\.AllocsPerRun$
          msg: "use internal/testkit/allocs, which does not count under the race detector"
        - pattern: ^(fmt\.Print(f|ln)?|print|println)$
          msg: "a library must not write to standard output: return the text, or log it"
        - pattern: ^slog\.(Debug|Info|Warn|Error|Log)(Context)?$
          msg: "use the logger that was injected, not the default one"

    funlen:
      lines: 80
      statements: 50

    gocritic:
      enabled-tags: [diagnostic, performance]
      disabled-checks:
        - dupArg # v.Equal(v) asks whether v is NaN
        - hugeParam # a copied options struct cannot be changed behind its owner's back
        - rangeValCopy # as hugeParam; where it matters a benchmark says so

    godox:
      keywords: [TODO, FIXME, XXX, HACK]

    gosec:
      excludes:
        - G104 # errcheck knows which errors may be dropped
        - G115 # our conversions follow a check of bounds, which gosec does not see
        - G304 # opening the file that the user names is what the command line is for
        - G703 # as G304
        - G404 # jitter and balancing need no secret randomness; tokens use crypto/rand

    nolintlint:
      require-explanation: true
      require-specific: true

    perfsprint:
      # Concatenation instead of Sprintf saves nanoseconds where an error or a
      # log line is built anyway, and reads worse.
      strconcat: false
      errorf: false

    revive:
      enable-default-rules: true
      rules:
        - name: exported
          arguments:
            - disableChecksOnConstants # a list of codes is read as a table, not as sentences
            - sayRepetitiveInsteadOfStutters
        - name: deep-exit # a library that exits takes its host's work with it
        - name: early-return
        - name: file-length-limit
          arguments: [{max: 600}]
        - name: unnecessary-format
        - name: useless-break
        # Parameters that an interface or a handler's signature asks for keep
        # their names: they document it.
        - name: unused-parameter
          disabled: true

    staticcheck:
      checks:
        - all
        # revive checks the same comments, and explains better.
        - -ST1000
        - -ST1020
        - -ST1021
        - -ST1022
        - -QF1008 # the name of an embedded field tells which type has the method

  exclusions:
    generated: strict
    warn-unused: false # nested modules share this file and use fewer of the rules
    rules:
      # These programs write to standard output.
      - path: ^(cmd|examples|bench|mpreggrpc/example)/
        linters: [forbidigo]
        text: fmt\.Print
      # A program that cannot print cannot report that either.
      - path: ^(cmd|examples|bench|mpreggrpc/example)/
        linters: [errcheck]
        text: fmt\.Fprint
      # No program imports these modules, so their replace breaks none.
      - path: ^(bench|examples/shards|test/integrations)/go\.mod$
        linters: [gomoddirectives]
      # Programs that import this module ignore its replace, and use the commit that it requires.
      - path: ^mpreggrpc/go\.mod$
        linters: [gomoddirectives]
      # main ends the process.
      - path: ^(cmd|examples|bench|mpreggrpc/example)/
        linters: [revive]
        text: deep-exit
      # Tests: a table is as long as its rows, a failed assertion is a failed
      # test, an unread Close error hides nothing, an error may be compared for
      # identity, a dial lives no longer than the test, and nothing is secret or
      # a hot path. What a loop defers ends with the test, and the text of a map's
      # key may begin with a space on purpose.
      - path: _test\.go$
        linters: [errcheck, errorlint, forcetypeassert, funlen, gosec, noctx, perfsprint, unparam]
      - path: _test\.go$
        linters: [gocritic]
        text: "^(appendCombine|deferInLoop|mapKey):"
      # A deferred Close after reading cannot lose anything.
      - linters: [errcheck]
        source: ^\s*defer .*\.Close\(\)$

formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      # Three groups: the standard library, others, ours.
      local-prefixes: [github.com/mpreg/mpreg]

issues:
  # All findings at once: none hides another.
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
