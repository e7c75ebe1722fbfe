/** Changes of a group as callers see them, beside content rules, the past, watches and packs. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import { timestampDate } from "@bufbuild/protobuf/wkt";
import { isReason } from "@safefile/client";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { behindLock } from "../support/queue.js";
import { startWorld } from "../support/world.js";
import { writeRules } from "../write/content-rules/ruled.js";

const cleanup = Cleanup.of({ after });
const rules = await writeRules(await tempDir(cleanup), {
  "rules.yaml": { rules: [{ name: "text", paths: "text", format: "utf-8" }] },
});
const { client, volume } = await startWorld(cleanup, { SAFEFILE_CONTENT_RULES_FILE: rules });
const LINES = ["a", "bb", "ccc", "dddd"].map((line) => Buffer.from(`${line}\n`));
const live = (file: string): Buffer => readFileSync(path.join(volume, file));

/** Appends `lines` until some have shared a time, as only those of a group do. Each attempt has a file of its own. */
async function grouped(directory: string, lines: readonly Buffer[], base = "") {
  for (let attempt = 0; ; attempt++) {
    const file = `${directory}/${attempt}/log`;
    await client.write(file, Buffer.from(base));
    const outcomes = await behindLock(client, file, () => lines.map((line) => client.append(file, line)));
    const made = outcomes.flatMap((each, at) =>
      each.status === "fulfilled" ? { ...each.value, line: lines[at]! } : [],
    );
    made.sort((left, right) => Number(left.result.revision!.revision - right.result.revision!.revision));
    const times = made.map(({ result }) => timestampDate(result.revision!.createTime!));
    if (new Set(times.map(Number)).size === 1) return { file, outcomes, made, time: times[0]! };
    assert(attempt < 10, "no group was formed");
  }
}

for (const [size, base] of Object.entries({ small: "0\n", large: "0\n".repeat(50_000) })) {
  test(`each append of a group to a ${size} file is answered with its own offset, size and digest`, async () => {
    const { file, made } = await grouped(size, LINES, base);
    let content = Buffer.from(base);
    for (const [at, { offset, result, line }] of made.entries()) {
      assert.equal(Number(offset), content.length);
      content = Buffer.concat([content, line]);
      assert.deepEqual(
        [Number(result.revision?.revision), Number(result.backupRevision), Number(result.file?.sizeBytes)],
        [at + 2, at + 1, content.length],
      );
      assert.equal(Buffer.from(result.file!.sha256).toString("hex"), hash("sha256", content));
    }
    assert.deepEqual([made.length, live(file)], [LINES.length, content]);
    assert.equal((await client.stat(file)).etag, made.at(-1)?.result.file?.etag);
    await assert.rejects(client.remove(file, { etag: made[0]!.result.file!.etag }), (error) =>
      isReason(error, "PRECONDITION_FAILED"),
    );
  });

  test(`an append to a ${size} file that breaks a content rule is refused, and the others stay a group`, async () => {
    const { file, outcomes, made } = await grouped(`text/${size}`, LINES.toSpliced(1, 0, Buffer.from([0xff])), base);
    const refused = outcomes.map((each) => each.status === "rejected" && isReason(each.reason, "CONTENT_REJECTED"));
    assert.deepEqual(refused, [false, true, false, false, false]);
    assert.deepEqual(live(file), Buffer.concat([Buffer.from(base), ...made.map(({ line }) => line)]));
  });
}

test("the past has the last change of a group at its time, and a log has each change once, in order", async () => {
  const { file, made, time } = await grouped("past", LINES);
  await client.write(file, Buffer.from("later"));
  const operations = made.map(({ result }) => result.operationId).reverse();
  const look = async () => {
    const at = async (timeMs: number) => Number((await client.history.stat(file, new Date(timeMs))).revision);
    assert.deepEqual([await at(time.getTime() - 1), await at(time.getTime())], [1, 5]);
    const logged = await all(client.history.operations(path.dirname(file), { pageSize: 1 }));
    assert.deepEqual(
      logged.map(({ operationId }) => operationId).filter((each) => operations.includes(each)),
      operations,
    );
  };
  await look();
  // A snapshot packs all changes.
  await client.snapshots.create("past", "packed");
  await look();
});

test("a watch reports each change of a group, in order", async (t) => {
  await client.makeDirectory("watched");
  const events = client.watch("watched", { recursive: true, signal: t.signal });
  await events.next();
  const { file } = await grouped("watched", LINES);
  const revisions: number[] = [];
  for await (const { event } of events) {
    if (event.case === "change" && event.value.revision?.path === file)
      revisions.push(Number(event.value.revision?.revision));
    if (revisions.length === 5) break;
  }
  assert.deepEqual(revisions, [1, 2, 3, 4, 5]);
});
