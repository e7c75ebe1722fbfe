#!/usr/bin/env bash
# package.sh OUT_DIR: packs the sources of the module. See clients/staging.sh.
source "$(dirname "${BASH_SOURCE[0]}")/../staging.sh"

stage clients/go/{*.go,go.mod,go.sum,README.md,safefilev1,safefiletest,example} LICENSE
cd "$staging"
mv clients/go safefile-go
mv LICENSE safefile-go
rm safefile-go/*_test.go
[[ -z $REPOSITORY ]] || printf '\nRepository: <%s>\n' "$REPOSITORY" >>safefile-go/README.md
tar --create --format=ustar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner safefile-go |
  gzip -9 --no-name >module.tar.gz
cp module.tar.gz "$out/safefile-go-$version.tar.gz"
