# .ci/lint applies this to the files that were added after the release.
version: "2"
linters:
  default: standard
  enable: [errorlint, misspell]
  settings:
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
