# One pull request a month for each ecosystem. Security updates come at once, if the repository's settings turn them on.
# Read docs/internals/private-parts.md before you merge an update of a library that it names.
version: 2
updates:
  - package-ecosystem: npm
    directories:
      - /
    schedule: { interval: monthly }
    groups:
      compatible: { update-types: [minor, patch] }
  - package-ecosystem: gomod
    directories:
      - /clients/go
      - /clients/go/cmd/safefile-mount
      - /clients/go/internal/conformance
      - /examples/gateway
      - /test/linear/judge
      - /test/monitoring/telemetry/otelcol
    schedule: { interval: monthly }
    groups:
      compatible: { update-types: [minor, patch] }
  - package-ecosystem: pip
    directories:
      - /clients/python
    schedule: { interval: monthly }
    groups:
      compatible: { update-types: [minor, patch] }
  - package-ecosystem: maven
    directories:
      - /clients/java
    schedule: { interval: monthly }
    groups:
      compatible: { update-types: [minor, patch] }
  - package-ecosystem: cargo
    directories:
      - /clients/rust
    schedule: { interval: monthly }
    groups:
      compatible: { update-types: [minor, patch] }
  - package-ecosystem: github-actions
    directories:
      - /
    schedule: { interval: monthly }
    groups:
      compatible: { update-types: [minor, patch] }
