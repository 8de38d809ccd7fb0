version: "2"

run:
  timeout: 30m

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - bodyclose        # response bodies are closed
    - copyloopvar
    - errorlint        # errors.Is and errors.As, never ==
    - forbidigo
    - funlen
    - gochecknoinits
    - intrange
    - misspell
    - nilerr
    - nolintlint       # an exception says which and why
    - revive           # exported names have comments, and the usual
    - sloglint
    - unconvert
    - usestdlibvars
    - wastedassign
  settings:
    errcheck:
      exclude-functions:
        # Closing what was only read, or what has failed already, reports
        # nothing new; where Close matters, the code checks its error.
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (io.ReadCloser).Close
        # Cleaning up what may be gone already.
        - os.Remove
        - os.RemoveAll
        # These writers keep their first error, or can not fail.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    funlen:
      lines: 80
      statements: 60
    nolintlint:
      require-explanation: true
      require-specific: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^print(ln)?$
        - pattern: ^fmt\.Print.*$
          msg: write to an io.Writer that was passed in
        - pattern: ^log\.(Print|Fatal|Panic|Default).*$
          pkg: ^log$
          msg: use the slog.Logger that was passed in
        - pattern: ^slog\.(Debug|Info|Warn|Error|Default).*$
          pkg: ^log/slog$
          msg: use the slog.Logger that was passed in
        - pattern: ^(runtime\.(GOMAXPROCS|NumCPU)|debug\.SetMemoryLimit)$
          msg: ask internal/resources
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1020", "-ST1021", "-ST1022", "-QF*"] # revive checks comments
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-return
        - name: error-naming
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unreachable-code
  exclusions:
    rules:
      - path: (_test\.go|^e2e/)
        linters: [bodyclose, errcheck, errorlint, funlen, usestdlibvars]
      - path: (_test\.go|^e2e/|^internal/(resources|testenv)/|^cmd/kissvdb/tuning/)
        linters: [forbidigo]
        text: ask internal/resources

formatters:
  enable: [gofmt]
