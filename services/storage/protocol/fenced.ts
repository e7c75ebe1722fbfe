/**
 * What a name in `fenced/` says about its operation. Normally that it is stopped. But a new file commits by a hard link,
 * which leaves the staged name in place, so that name can be fenced after the commit. The file then has two links.
 *
 * NFS and GlusterFS link by file handle, so there a link can even succeed after its source was renamed (I3). It fails
 * only once the file has no name left. On a network volume a fenced file is therefore revoked:
 *
 * 1. `revokedName` is created, and takes over as the trace of the fence.
 * 2. The file is unlinked. No link can follow, and the live path shows whether one came before.
 * 3. `verdictName` is created exclusively, since the live path shows that only until its next change. The first verdict
 *    holds. It is empty if the operation is stopped, and otherwise a link to `format`. Its link count would not do,
 *    since GlusterFS may cache an old one.
 */
import { type OperationId, partsOf } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import { isSameWrite } from "../../volume/unchanged.js";
import { ignoreNotPlain, type Stat, succeeded, unless, type Volume } from "../../volume/volume.js";
import { closedName, fencedName, revokedName, spreadDirectoryOf, verdictName } from "./names.js";

/** Undefined if the operation has no name in `fenced/`. */
export type FencedState = "STOPPED" | "COMMITTED" | undefined;

const stateBy = (stat: Stat | undefined): NonNullable<FencedState> =>
  stat?.type === "file" && stat.links >= 2 ? "COMMITTED" : "STOPPED";

const stateByVerdict = (stat: Stat | undefined): NonNullable<FencedState> =>
  stat?.sizeBytes ? "COMMITTED" : "STOPPED";

const statOf = (volume: Volume, name: string) => volume.stat(volume.control(name));

const isRevoked = async (volume: Volume, operation: OperationId): Promise<boolean> =>
  (await statOf(volume, revokedName(operation))) !== undefined;

/** A replica on the file server's own host sees a local volume, but may fence one that has mounted it. */
const mayLinkLate = async (volume: Volume, operation: OperationId): Promise<boolean> =>
  volume.kind === "network" || (await statOf(volume, spreadDirectoryOf(operation))) !== undefined;

/** Changes nothing. `STOPPED` may still turn into `COMMITTED`, unless `settleFenced` has returned it. */
export async function fencedStateOf(volume: Volume, operation: OperationId): Promise<FencedState> {
  const fenced = await statOf(volume, fencedName(operation));
  if (fenced) return stateBy(fenced);
  return (await isRevoked(volume, operation))
    ? stateByVerdict(await statOf(volume, verdictName(operation)))
    : undefined;
}

/**
 * The final state of an operation whose staged name is gone. Any replica may call this at any time, and repeat it.
 * `isAtRest` says that the caller runs the operation, and has fenced it itself or has not come near its link.
 */
export async function settleFenced(
  volume: Volume,
  operation: OperationId,
  findRecord: () => Promise<OperationRecord | undefined>,
  { isAtRest = false } = {},
): Promise<FencedState> {
  const fenced = await statOf(volume, fencedName(operation));
  if (!fenced) return (await isRevoked(volume, operation)) ? await revoke(volume, operation, findRecord) : undefined;
  const state = stateBy(fenced);
  if (fenced.type !== "file" || (state === "STOPPED" && isAtRest)) return state;
  if (await mayLinkLate(volume, operation)) return await revoke(volume, operation, findRecord, state === "COMMITTED");
  // Once the new file is replaced, this name would pass for the proof of an abort.
  if (state === "COMMITTED") await unlinkFenced(volume, operation);
  return state;
}

const unlinkFenced = (volume: Volume, operation: OperationId) =>
  succeeded(volume.unlink(volume.control(fencedName(operation))), ["ENOENT"]);

/** Makes only empty files and links, which need no data block on a full volume. */
async function revoke(
  volume: Volume,
  operation: OperationId,
  findRecord: () => Promise<OperationRecord | undefined>,
  wasLinked = false,
): Promise<FencedState> {
  const [revoked, verdict] = [volume.control(revokedName(operation)), volume.control(verdictName(operation))];
  await succeeded(volume.createWith(revoked, "", false), ["EEXIST"]);
  if (!wasLinked) await unlinkFenced(volume, operation);
  if (!(await volume.stat(verdict))) {
    const hasCommitted = wasLinked || (await isLive(volume, await findRecord()));
    const deciding = hasCommitted
      ? volume.link(volume.control("format"), verdict)
      : volume.createWith(verdict, "", false);
    await succeeded(deciding, ["EEXIST"]);
  }
  if (wasLinked) await unlinkFenced(volume, operation);
  const state = stateByVerdict(await volume.stat(verdict));
  // These names are removed after the incarnation is closed, so a verdict that was read since then may be a second one.
  return (await statOf(volume, closedName(partsOf(operation).incarnation))) ? undefined : state;
}

/** Whether the staged file of a single change is at its live path. */
async function isLive(volume: Volume, record: OperationRecord | undefined): Promise<boolean> {
  const change = record?.changes.find(({ captured }) => !captured);
  if (!change) return false;
  await volume.refresh(change.path);
  // No link lands in a directory that the service may not search.
  return isSameWrite(change, await unless(["ENOENT", "EACCES"], volume.peek(change.path)).catch(ignoreNotPlain));
}
