#!/usr/bin/env bash
# package.sh OUT_DIR: builds the crate. See clients/staging.sh.
source "$(dirname "${BASH_SOURCE[0]}")/../staging.sh"

require_toolchain rust
stage clients/rust/{Cargo.toml,README.md,LICENSE,src,examples,conformance}
cd "$staging/clients/rust"
[[ -z $REPOSITORY ]] || sed -i "/^\[package\]$/a repository = \"$REPOSITORY\"" Cargo.toml
# Users of a library do not read its lockfile. The tests in test/install compile the crate.
PATH="$PATH:$HOME/.cargo/bin" cargo package --quiet --offline --no-verify --allow-dirty --exclude-lockfile --target-dir target
cp "target/package/safefile-$version.crate" "$out"
