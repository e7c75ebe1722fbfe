import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { mirrorProblem } from "../../services/config/mirror.js";
import { parseMirrorUrl } from "../../services/config/mirror-url.js";
import { DirectoryStore } from "../../services/mirror/stores/directory-store.js";
import { openStore } from "../../services/mirror/stores/open-store.js";
import { listOf } from "../history/packs/fixture.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { assertStore } from "./store-contract.js";

test("a directory is a store", async (t) => {
  await assertStore(await openStore(pathToFileURL(await tempDir(Cleanup.of(t))).href), 3 * 1024 * 1024);
});

test("a directory that hangs holds one thread, and works again afterwards", async (t) => {
  const directory = await tempDir(Cleanup.of(t));
  const store = new DirectoryStore({ kind: "directory", url: "file:///m", directory }, 50);
  // Opening it waits for a writer.
  execFileSync("mkfifo", [`${directory}/pipe`]);
  await assert.rejects(listOf(store.get("pipe")), /its file system does not answer/);
  await assert.rejects(listOf(store.list("packs")), /its file system does not answer/);
  closeSync(openSync(`${directory}/pipe`, "w"));
  await eventually(async () => assert.deepEqual(await listOf(store.list("packs")), []));
});

test("a URL that cannot be meant is refused, without its secrets", () => {
  for (const [mirrorUrl, problem] of [
    ["/backup", /must be file:\/\/\/DIRECTORY or s3/],
    ["https://bucket.example/x", /must be file/],
    ["file://backup/x", /three slashes/],
    ["file:///a#b", /no #/],
    ["file:///100%", /%25/],
    ["file:///srv/data/../data/copy", /within the volume/],
    ["file:///srv/data", /within the volume/],
    ["s3://id:canary/x@bucket/a", /no credentials/],
    ["s3://bucket?endpoint=https://id:canary@host", /no credentials/],
    ["s3://bucket?secret=canary", /only the parameters/],
    ["s3://host:9000/bucket", /\?endpoint=/],
    ["s3://bucket?endpoint=host:9000", /https:\/\/HOST/],
    ["s3://bucket?path-style=yes", /true or false/],
  ] as const) {
    const said = mirrorProblem({ mirrorUrl, volumeRoot: "/srv/data" }) ?? "";
    assert.match(said, problem, mirrorUrl);
    assert.doesNotMatch(said, /canary/);
  }
  assert.equal(mirrorProblem({ mirrorUrl: "file:///srv/data-copy", volumeRoot: "/srv/data" }), undefined);
  assert.equal(parseMirrorUrl("file:///a b/").url, "file:///a%20b");
  assert.equal(parseMirrorUrl("s3://bucket//a/b/?region=x").url, "s3://bucket/a/b");
  assert.equal(parseMirrorUrl("s3://bucket").url, "s3://bucket");
});
