/** Records of every kind, and what the replica that wrote them has answered about them. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import { RevisionKind, type SafefileClient } from "@safefile/client";
import { listOf } from "../history/packs/fixture.js";
import { run } from "../restore/jobs.js";

const NAMES = ["a", "copy", "moved", "large", "theirs", "directory", "link", "tree/x", "batches/x", "log", "purged"];
const bytesOf = (text: string) => Buffer.from(text);

/** Makes revisions of every kind but LOST below `tree`, with a pin, a purge, a snapshot, jobs and a policy. */
export async function fillRecords(client: SafefileClient, volume: string, tree: string): Promise<void> {
  const at = (name: string) => `${tree}/${name}`;
  await client.setRetention([{ path: tree, keepLast: 1_000 }]);
  // A purge and a snapshot pack the journals, so they come first.
  for (const text of ["secret\n", "harmless\n"]) await client.write(at("purged"), bytesOf(text));
  await client.purge(at("purged"), { revision: 1 });
  await client.pin(at("purged"), 2);
  fs.writeFileSync(`${volume}/${at("theirs")}`, "from outside\n");
  await client.snapshots.create(tree, tree);
  fs.rmSync(`${volume}/${at("theirs")}`);
  await client.captures.run(tree);
  await run(client, { path: tree, tree: true, point: { case: "asOfSnapshot", value: tree } });
  await client.write(at("a"), bytesOf("one\n"), { labels: { by: "fixture" } });
  await client.append(at("a"), bytesOf("two\n"));
  await client.patch(at("a"), [{ offset: 0, length: 3, data: bytesOf("1") }]);
  await client.setAttributes(at("a"), { mode: 0o640, setXattrs: { colour: bytesOf("red") } });
  await client.rollback(at("a"), 2);
  await client.copy(at("a"), at("copy"));
  await client.move(at("copy"), at("moved"));
  await client.upload(at("large"), bytesOf("too large for the journal\n".repeat(4_000)));
  await client.transaction([
    { action: "append", path: at("large"), data: bytesOf("a delta\n") },
    { action: "remove", path: at("moved") },
  ]);
  await client.makeDirectory(at("directory"));
  await client.remove(at("directory"), { recursive: true });
  await client.link(at("link"), "a");
  await client.changeTree([{ action: "write", path: at("tree/x"), data: bytesOf("x\n") }]);
  await client.treeJobs.run({ action: "copy", path: at("tree"), target: at("batches") });
  // A library that does not know `inPlace` appends as usual.
  await client.write(at("log"), bytesOf("an entry\n".repeat(20_000)));
  fs.appendFileSync(`${volume}/${at("log")}`, "theirs\n");
  await client.append(at("log"), bytesOf("ours\n"), { inPlace: true });
  const kinds = new Set((await answersOf(client, tree)).revisions.map(({ kind }) => kind));
  assert.equal(kinds.size, RevisionKind.LOST - 1, `the kinds are ${[...kinds]}`);
}

/** What a replica tells about the records below `tree`, as JSON. It reads each content. */
export async function answersOf(client: SafefileClient, tree: string) {
  const revisions = [];
  for (const path of NAMES.map((name) => `${tree}/${name}`))
    for (const each of (await listOf(client.revisions(path))).toReversed()) {
      const { kind, operationId, mode, labels, pinned, linkTarget } = each;
      const read = each.sha256.length > 0 && (await client.readRevision(path, each.revision));
      const content = read ? hash("sha256", read.bytes) : Buffer.from(linkTarget).toString();
      const time = `${each.createTime?.seconds}.${each.createTime?.nanos}`;
      revisions.push({ path, revision: Number(each.revision), kind, operationId, time, mode, labels, pinned, content });
    }
  const inSnapshot = await listOf(client.history.list(tree, { snapshot: tree }, { recursive: true }));
  return {
    revisions,
    snapshot: inSnapshot.map(({ path, revision }) => `${path}@${revision}`),
    keepLast: Number((await client.getRetention()).find(({ path }) => path === tree)?.keepLast),
  };
}

export type Answers = Awaited<ReturnType<typeof answersOf>>;
