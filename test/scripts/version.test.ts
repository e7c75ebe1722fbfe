import assert from "node:assert/strict";
import { test } from "node:test";
import { mayHoldVersion, withVersion } from "../../scripts/version/places.js";

test("a new version reaches the names of packages and images, and leaves what a page says of older versions", () => {
  const page = (version: string) =>
    `npm install safefile-server-${version}.tgz; pip install safefile_client-${version}-py3-none-any.whl\n` +
    `image: localhost/safefile:${version}; "$module@v${version}"; safefile-${version}.crate\n` +
    "Version 0.1.0 refuses format 2. Connect to safefile:7420 or 10.0.0.1.";
  assert.equal(withVersion("docs/getting-started.md", page("0.2.0"), "1.10.0"), page("1.10.0"));
  assert.deepEqual(["README.md", "deploy/compose/compose.yaml", "CHANGELOG.md"].map(mayHoldVersion), [
    true,
    true,
    false,
  ]);
});

test("a new version leaves the dependencies in a lock file alone", () => {
  const lock = (version: string) =>
    `name = "other"\nversion = "0.2.0"\n\nname = "safefile"\nversion = "${version}"\n\n` +
    `name = "safefile-conformance"\nversion = "${version}"\n`;
  assert.equal(withVersion("clients/rust/Cargo.lock", lock("0.2.0"), "0.3.0"), lock("0.3.0"));
});

test("a manifest in which the version is no longer found is an error", () => {
  assert.throws(
    () => withVersion("clients/go/client.go", 'var version = "0.2.0"', "0.3.0"),
    /client\.go has no version/,
  );
});
