import assert from "node:assert/strict";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type AdoptFileResponse, FileOpsService, isReason, type SafefileClient } from "@safefile/client";
import { contentOf } from "../crash/content.js";
import { Cleanup } from "../support/cleanup.js";
import { longDirectory } from "../support/long-directory.js";
import { tempVolume } from "../support/volume.js";
import { Site, type Victim } from "./site.js";

const OLD = "cafe\u0301";
const NEW = "caf\u00e9";
/** Larger than inlineBytesMax, so the content is stored as an object. */
const CONTENT = contentOf("adopted", 100_000);
const SETTLE_MS_MAX = 30_000;
const SOON = ["OUTCOME_UNKNOWN", "LOCK_TIMEOUT", "LOCK_LOST", "INDEX_UNAVAILABLE", "VOLUME_UNAVAILABLE"] as const;

const adopt = (client: SafefileClient, directory: string, requestId: string): Promise<AdoptFileResponse> =>
  client.call(
    FileOpsService.method.adoptFile,
    { directory, name: Buffer.from(OLD), options: { requestId } },
    { deadlineMs: SETTLE_MS_MAX },
  );

/** The calls that are special to AdoptFile, each with the names that the file has before and after it. */
const STEPS = [
  { name: "link", control: "uploads", before: [OLD], after: [OLD] },
  { name: "link", before: [OLD], after: [OLD, NEW] },
  { name: "unlink", control: "staging", before: [OLD, NEW], after: [OLD, NEW] },
  { name: "unlink", before: [OLD, NEW], after: [NEW] },
  { name: "fsync", before: [NEW], after: [NEW] },
  { name: "unlink", control: "uploads", before: [NEW], after: [NEW] },
];
const POINTS = STEPS.flatMap((step) => (["before", "after"] as const).map((when) => ({ step, when })));

async function held(site: Site, directory: string): Promise<string[]> {
  const names = await readdir(path.join(site.volume, directory));
  for (const name of names)
    assert.ok(CONTENT.equals(await readFile(path.join(site.volume, directory, name))), `${name} is not whole`);
  return names.sort();
}

test("I1/I2/I5: a replica killed at any step of AdoptFile leaves the whole file, and the next call completes the work", {
  timeout: 900_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await Site.start(cleanup, await tempVolume(cleanup));
  const start = async (): Promise<Victim> => {
    const victim = await site.victim();
    cleanup.defer(() => victim.end());
    return victim;
  };
  const put = async (directory: string): Promise<void> => {
    await mkdir(path.join(site.volume, directory), { recursive: true });
    await writeFile(path.join(site.volume, directory, OLD), CONTENT);
  };
  for (const [index, { step, when }] of POINTS.entries()) {
    // The old name makes too long a path here. Elsewhere an adoption is an ordinary move.
    const directory = longDirectory(`p${index + 1}`, NEW);
    await put(directory);
    const victim = await start();
    // Only its own names: it may clean up after an earlier victim meanwhile.
    const at = step.control ? `/.safefile/${step.control}/${victim.replica.incarnation}` : `/${directory}`;
    const like = { name: step.name, at };
    const point = `killed ${when} ${like.name} ${like.at}`;
    await victim.arm({ do: "kill", at: 1, when, like });
    await assert.rejects(adopt(victim.client, directory, `r${index + 1}`), point);
    await victim.replica.exited;
    assert.deepEqual(await held(site, directory), step[when], point);
    await site.endLeases();
    // The process that made the first call may be gone, and its request id with it, so some repeats have none.
    await finish(site, directory, index % 2 === 0 ? `r${index + 1}` : "", point);
    assert.deepEqual(await held(site, directory), [NEW], point);
    const revisions: bigint[] = [];
    for await (const { revision } of site.survivor.revisions(`${directory}/${NEW}`)) revisions.push(revision);
    assert.deepEqual(revisions, [1n], point);
    await victim.end();
  }
});

async function finish(site: Site, directory: string, requestId: string, point: string) {
  const untilMs = performance.now() + SETTLE_MS_MAX;
  for (;;) {
    try {
      await adopt(site.survivor, directory, requestId);
      return;
    } catch (error) {
      const isDone = requestId === "" && isReason(error, "PATH_NOT_FOUND");
      if (isDone && (await held(site, directory)).join() === NEW) return;
      const isSoon = SOON.some((reason) => isReason(error, reason));
      assert.ok(isSoon && performance.now() < untilMs, `${point}: ${String(error)}`);
      await sleep(50);
    }
  }
}
