/** The states from which scenarios start. */
import { until } from "../../support/eventually.js";
import type { Scene } from "./scene.js";

export const HOUR = { seconds: 3_600n };
export const TTL = { seconds: 600n };

export const nothing = async (): Promise<void> => undefined;

export const oneFile = (s: Scene): Promise<string> => s.write(s.file, "one\n");

export const foreignFile = async (s: Scene): Promise<void> => s.writeOutside(s.file, "foreign\n");

/** A file with a mode and an attribute, which a change must keep. */
export async function markedFile(s: Scene): Promise<void> {
  await oneFile(s);
  await s.call("SetAttributes", { path: s.file, mode: 0o640, setXattrs: { "user.mark": Buffer.from("kept") } });
}

/** Returns the operation of the first revision. */
export async function twoRevisions(s: Scene): Promise<string> {
  const first = await s.write(s.file, "one\n");
  await s.write(s.file, "two\n");
  return first;
}

export async function deletedFile(s: Scene): Promise<void> {
  await oneFile(s);
  await s.call("DeleteFile", { path: s.file });
}

export const snapshot = (s: Scene) => s.call("CreateSnapshot", { path: s.tree, name: s.tree });

/**
 * A tree with revisions in a pack and in the journal. Returns a point after which a file was changed, another deleted,
 * a directory moved, and a file added from outside.
 */
export async function history(s: Scene) {
  await markedFile(s);
  await s.call("MakeLink", { path: `${s.tree}/link`, target: Buffer.from("f") });
  await s.write(`${s.tree}/old/h`, "moved\n");
  const operation = await s.write(s.other, "deleted\n");
  await snapshot(s);
  await s.write(s.file, "two\n");
  await s.call("DeleteFile", { path: s.other });
  await s.call("MoveFile", { path: `${s.tree}/old`, targetPath: `${s.tree}/new` });
  s.writeOutside(`${s.tree}/foreign`, "foreign\n");
  return { kind: { case: "operation" as const, value: operation } };
}

export const lockRequest = (s: Scene) => ({ targets: [{ path: s.file }], ttl: TTL });

export const lock = async (s: Scene) => ({ lockId: (await s.call("AcquireLock", lockRequest(s))).lock!.lockId });

export const locksOf = (s: Scene) => s.call("ListLocks", { path: s.tree, clientLocksOnly: true });

export async function releaseLocks(s: Scene): Promise<void> {
  for (const { lock } of (await locksOf(s)).locks) await s.call("ReleaseLock", { lockId: lock!.lockId });
}

/** Leaves an incident. */
export const brokenLock = async (s: Scene) => s.call("BreakLock", { ...(await lock(s)), reason: "test" });

export async function jobsEnded(s: Scene): Promise<void> {
  const active = { activeOnly: true };
  await until("restores end", async () => (await s.call("ListRestores", active)).restores.length === 0);
  await until("captures end", async () => (await s.call("ListCaptures", active)).captures.length === 0);
  await until("tree jobs end", async () => (await s.call("ListTreeJobs", active)).jobs.length === 0);
}
