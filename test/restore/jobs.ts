import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { lstat } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import {
  RecoveryService,
  RestoreAction,
  type RestoreItem,
  type RestoreProgress,
  RestoreState,
  type SafefileClient,
  type StartRestoreRequestSchema,
} from "@safefile/client";
import { readXattrs } from "../support/rights.js";
import { snapshotTree } from "../support/volume.js";

export type Request = MessageInitShape<typeof StartRestoreRequestSchema>;

const COUNTS = [
  "filesExamined",
  "filesTotal",
  "filesDone",
  "filesRestored",
  "filesSkipped",
  "filesDeleted",
  "filesFailed",
  "filesLeft",
  "bytesTotal",
  "bytesDone",
] as const;

export const asOf = (timeMs: number) => ({ case: "asOfTime" as const, value: timestampFromMs(timeMs) });
export const undoOf = (restoreId: string): Request => ({ tree: true, point: { case: "undo", value: { restoreId } } });
export const planOf = (value: string): Request => ({ point: { case: "planId", value } });

/** A point that no change shares, by the coarse clock of the kernel, too. */
export async function now() {
  await sleep(15);
  const point = asOf(Date.now());
  await sleep(15);
  return point;
}

export async function start(client: SafefileClient, request: Request): Promise<string> {
  return (await client.call(RecoveryService.method.startRestore, { requestId: randomUUID(), ...request })).restoreId;
}

/** Watches a job to its end. Fails when a count falls, or differs from the items. */
export async function watch(client: SafefileClient, id: string) {
  const items: RestoreItem[] = [];
  const seen: RestoreProgress[] = [];
  for await (const { event } of client.watchRestore(id)) {
    if (event.case === "item") items.push(event.value);
    if (event.case !== "progress") continue;
    for (const name of COUNTS) assert.ok(event.value[name] >= (seen.at(-1)?.[name] ?? 0n), `${name} fell`);
    assert.equal(Number(event.value.filesDone), items.length);
    seen.push(event.value);
  }
  const lines = items.map((item) => `${RestoreAction[item.action]} ${item.path}`).sort();
  return { id, items, lines, seen, state: RestoreState[seen.at(-1)?.state ?? 0] };
}

export const run = async (client: SafefileClient, request: Request) => watch(client, await start(client, request));

/** All below `root`, with bytes, modes, owners, extended attributes, ACLs and times. */
export async function treeOf(root: string) {
  const tree = new Map<string, { readonly rest: object; readonly mtimeNs: bigint }>();
  for (const [name, { mtimeNs, ...entry }] of await snapshotTree(root)) {
    const file = path.join(root, name);
    const { uid, gid } = await lstat(file);
    tree.set(name, {
      mtimeNs,
      rest: {
        ...entry,
        uid,
        gid,
        xattrs: await readXattrs(file, "user."),
        acls: await readXattrs(file, "system."),
      },
    });
  }
  return tree;
}

export async function assertTree(root: string, expected: Awaited<ReturnType<typeof treeOf>>): Promise<void> {
  const found = await treeOf(root);
  assert.deepEqual([...found.keys()], [...expected.keys()]);
  for (const [name, { rest, mtimeNs }] of found) {
    assert.deepEqual([name, rest], [name, expected.get(name)?.rest]);
    assert.equal(mtimeNs, expected.get(name)?.mtimeNs, `the time of ${name}`);
  }
}
