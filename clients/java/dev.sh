#!/usr/bin/env bash
# Builds, checks and tests the Java client: dev.sh toolchain | generate | build | check | format | test | driver | example
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
root="$(cd "$here/../.." && pwd)"
target="$here/target"
PATH="$PATH:/usr/bin"
# The first compiler alone starts faster, and all these runs are short.
quick=(-XX:+UseSerialGC -XX:TieredStopAtLevel=1)
[ -z "${SAFEFILE_DRIVER_OPTIMIZED:-}" ] || quick=(-XX:+UseSerialGC)
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}"

# All output of Maven goes to standard error, because the standard output of the driver is a protocol.
maven() {
  nice -n 10 mvn -B -q -Dstyle.color=never -f "$here/pom.xml" "$@" >&2
}

toolchain() {
  command -v javac > /dev/null || { echo "a JDK of Java 17 or newer (javac is not on the PATH)"; return 1; }
  local version
  version="$(javac -version 2>&1 | sed -n 's/^javac \([0-9]*\).*/\1/p')"
  [ "${version:-0}" -ge 17 ] || { echo "a JDK of Java 17 or newer (javac is of $version)"; return 1; }
  command -v mvn > /dev/null || { echo "Maven 3.8 or newer (mvn is not on the PATH)"; return 1; }
}

# Whether any of the files is newer than the marker.
stale() {
  local marker="$1"
  shift
  [ ! -e "$marker" ] || [ -n "$(find "$@" -newer "$marker" -print -quit)" ]
}

build() {
  stale "$target/.built" "$here/src" "$here/pom.xml" "$here/stubs.xml" "$root/proto" || return 0
  mkdir -p "$target"
  # Made before the compilation, so that a file saved meanwhile is compiled next time.
  touch "$target/.building"
  maven test-compile
  mv "$target/.building" "$target/.built"
}

classpath() {
  echo "$target/test-classes:$target/classes:$(cat "$target/classpath")"
}

# Checks only the sources of this client, because the generated stubs cause warnings.
lint() {
  local scratch
  scratch="$(mktemp -d)"
  find "$here/src" -name '*.java' > "$scratch/sources"
  local status=0
  nice -n 10 javac "${quick[@]/#/-J}" -Xlint:all,-processing,-classfile -Werror -Xmaxwarns 1000 --release 17 -proc:none -implicit:none -d "$scratch" -cp "$(classpath)" \
    "@$scratch/sources" >&2 || status=$?
  rm -rf "$scratch"
  return "$status"
}

run() {
  local path
  path="$(classpath)"
  # By its presence alone, the instrumentation's jar replaces the storage of io.grpc.Context that most programs have.
  [ -n "${SAFEFILE_DRIVER_OTLP:-}" ] || path="$(sed 's|:[^:]*/opentelemetry-grpc-[^:]*||' <<< "$path")"
  exec java "${quick[@]}" -Xshare:auto -cp "$path" "$@"
}

verb="${1:-}"
[ $# -eq 0 ] || shift
case "$verb" in
  toolchain) toolchain ;;
  generate) maven generate-sources ;;
  build) build ;;
  check)
    build
    lint
    maven spotless:check
    ;;
  format) maven spotless:apply ;;
  test)
    build
    # Without -q, so that Maven says how many tests ran. Without nice, because each test has a limit of time.
    mvn -B -Dstyle.color=never -f "$here/pom.xml" -DargLine="${quick[*]}" surefire:test >&2
    ;;
  driver)
    build
    run dev.safefile.conformance.Driver
    ;;
  example)
    build
    run dev.safefile.example.Example
    ;;
  *)
    echo "usage: dev.sh toolchain | generate | build | check | format | test | driver | example" >&2
    exit 2
    ;;
esac
