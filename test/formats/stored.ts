import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import type { SafefileClient } from "@safefile/client";
import { upTo } from "../history/kept.js";
import { findingsOf } from "../mirror/rebuild/origin.js";
import { CONTENTS, LOG, SHARED_LOG, WITH_CONTENT_PACK } from "./contents.js";
import { type Answers, answersOf } from "./records.js";
import { assertSnapshots } from "./snapshots.js";

/** An archive in this folder. Its last replica was killed, so the next one has something to recover. */
export interface Stored {
  readonly name: string;
  readonly contents?: typeof CONTENTS;
  readonly logs?: readonly (typeof LOG)[];
  readonly hasExactTrees?: boolean;
  readonly hasSnapshots?: boolean;
  /** The directory that lies beside the volume, which is then `tree`. With a mirror, main.ts has written it. */
  readonly beside?: "history" | "mirror";
}

const WITH_FEATURES = { logs: [LOG], hasExactTrees: true };

export const STORED: readonly Stored[] = [
  // Written by 0.1.0.
  { name: "1" },
  // Written by 0.2.0.
  { name: "1-spread-staging" },
  { name: "2" },
  // The volume `1`, which 0.7.0 has upgraded up to the pause of the writers, and to the end.
  { name: "1-half-upgraded" },
  { name: "1-upgraded" },
  // Each was written by the version that brought its format or feature.
  { name: "3", logs: [LOG] },
  { name: "3-exact-trees", ...WITH_FEATURES },
  { name: "3-path-order", ...WITH_FEATURES },
  { name: "3-history-root", ...WITH_FEATURES, beside: "history" },
  { name: "3-lean-commits", ...WITH_FEATURES },
  { name: "3-external-deltas", ...WITH_FEATURES, logs: [LOG, SHARED_LOG] },
  { name: "release-0.3.0", beside: "mirror" },
  ...["release-0.4.0", "release-0.5.0", "release-0.6.0", "release-0.7.0"].map(
    (name): Stored => ({ name, hasExactTrees: true, beside: "mirror" }),
  ),
  { name: "4", contents: WITH_CONTENT_PACK, hasExactTrees: true, beside: "mirror" },
  { name: "release-0.8.0", hasExactTrees: true, hasSnapshots: true, beside: "mirror" },
  // The volume `release-0.7.0`, after `move-history` of that release.
  { name: "release-0.7.0-history-root", hasExactTrees: true, beside: "history" },
];

export const storedAs = (name: string): Stored => STORED.find((each) => each.name === name) ?? assert.fail(name);

/** Unpacks an archive into `top`, and returns the directory of the volume. */
export function unpack({ name, beside }: Stored, top: string): string {
  const archive = path.join(import.meta.dirname, `../../../test/formats/${name}.tar.gz`);
  execFileSync("tar", ["--xattrs", "-xpzf", archive, "-C", top]);
  return beside ? `${top}/tree` : top;
}

/** What the replica that wrote the archive in `top` has answered, by tree. Its mirror has only the tree `mirrored`. */
export const answersIn = (top: string): Record<string, Answers> =>
  existsSync(`${top}/answers.json`) ? JSON.parse(readFileSync(`${top}/answers.json`, "utf8")) : {};

/** The volume has format 5, and nothing is left of a migration or of the names of earlier upgrades. */
export function assertMigrated(volume: string): void {
  const { version, features } = JSON.parse(readFileSync(`${volume}/.safefile/format`, "utf8"));
  assert.deepEqual([version, features.includes("migrating")], [5, false]);
  for (const name of ["members", "starts"]) assert(!existsSync(`${volume}/.safefile/${name}`), name);
}

/** Each revision reads as it was written, each path takes a change on top of it, and the store verifies. */
export async function assertWhole(
  client: SafefileClient,
  volume: string,
  { contents = CONTENTS, logs = [], hasSnapshots }: Stored,
  answers: Record<string, Answers> = {},
): Promise<void> {
  assertMigrated(volume);
  for (const [tree, answered] of Object.entries(answers)) assert.deepEqual(await answersOf(client, tree), answered);
  if (hasSnapshots) await assertSnapshots(client);
  const ofLogs = logs.map(
    ({ path, parts }) => [path, upTo(parts.length).map((n) => parts.slice(0, n).join(""))] as const,
  );
  for (const [file, texts] of [...Object.entries(contents), ...ofLogs]) {
    const { revision } = (await client.append(file, "more\n")).result;
    // One more if the file was unpacked with another owner, which is a change from outside.
    assert([1, 2].includes(Number(revision?.revision) - texts.length), `${file} is at ${revision?.revision}`);
    assert.equal(readFileSync(`${volume}/${file}`, "utf8"), `${texts.at(-1) ?? ""}more\n`);
    for (const [at, text] of texts.entries())
      if (text) assert.equal(Buffer.from((await client.readRevision(file, at + 1)).bytes).toString(), text);
  }
  assert.deepEqual(await findingsOf(client), []);
}
