#!/usr/bin/env bash
# package.sh OUT_DIR: builds the wheel. See clients/staging.sh.
source "$(dirname "${BASH_SOURCE[0]}")/../staging.sh"

require_toolchain python
stage clients/python/{pyproject.toml,README.md,LICENSE,safefile}
cd "$staging/clients/python"
[[ -z $REPOSITORY ]] || printf '\n[project.urls]\nRepository = "%s"\n' "$REPOSITORY" >>pyproject.toml
"$root/clients/python/dev.sh" wheel "$PWD" "$out"
