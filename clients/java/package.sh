#!/usr/bin/env bash
# package.sh OUT_DIR: builds the jar and its POM. See clients/staging.sh.
source "$(dirname "${BASH_SOURCE[0]}")/../staging.sh"

require_toolchain java
stage clients/java/{pom.xml,stubs.xml,README.md,src/main} proto/safefile third_party/googleapis LICENSE
cd "$staging/clients/java"
[[ -z $REPOSITORY ]] || sed -i "s|^  </licenses>$|&\n  <url>$REPOSITORY</url>\n  <scm><url>$REPOSITORY</url></scm>|" pom.xml
# The first compiler alone is faster in so short a run.
MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" \
  mvn -B -q -Dstyle.color=never -Dmaven.test.skip -Dproject.build.outputTimestamp="$SOURCE_DATE_EPOCH" package >&2
cp "target/safefile-client-$version.jar" "$out"
cp pom.xml "$out/safefile-client-$version.pom"
