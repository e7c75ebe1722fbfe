/** The part of the fast path that runs on the volume's I/O thread. `thread-fast-path.ts` sends it the jobs. */
import { workerData } from "node:worker_threads";
import { type PackedStat, packInspected, packStat, unpackStat } from "../../../volume/stat.js";
import { releaseSync } from "../../../volume/thread/sync-calls.js";
import { type SharedReads, SyncDisk, SyncFile, SyncLive } from "../../../volume/thread/sync-disk.js";
import { DurabilityError } from "../../../volume/volume.js";
import { enter } from "./enter.js";
import type { EnterJob, Prefill, PublishJob } from "./jobs.js";
import { publish } from "./publish.js";
import type { SentEntered, SentError, SentLive, SentPrefill, SentPublished } from "./wire.js";

const prefillOf = ([slot, sizeBytes, mode, mtimeNs, uid, gid]: SentPrefill): Prefill => ({
  bytes: typeof slot === "number" ? new Uint8Array(workerData as SharedArrayBuffer, slot, sizeBytes) : slot,
  mode,
  mtimeNs,
  owner: uid === undefined || gid === undefined ? undefined : { uid, gid },
});

function sentError(error: unknown): SentError | undefined {
  if (error === undefined) return undefined;
  const losesData = error instanceof DurabilityError;
  const { code = "EIO", message } = (losesData ? error.cause : error) as NodeJS.ErrnoException;
  return [code, message, losesData];
}

export const JOBS = {
  async enter(root: number, control: number, job: EnterJob<SentPrefill>, shared: SharedReads): Promise<SentEntered> {
    const parts = job.parts.map(
      ([name, path, isFile, prefill]) => [name, path, isFile, prefill && prefillOf(prefill)] as const,
    );
    using disk = new SyncDisk(root, control, shared);
    const { files, batons, probes, isStillStaged = false, error } = await enter(disk, { ...job, parts });
    return [
      files.map((file) => file?.fd),
      batons.map(({ epoch, last }) => [epoch, last]),
      probes.map(({ live, stat, isChangeable, inheritsNothing, filled, isNoDump, parents, sha256 }) => [
        live?.directory,
        stat && packStat(stat),
        isChangeable,
        inheritsNothing,
        filled && packInspected(filled),
        isNoDump,
        parents,
        sha256 && Buffer.from(sha256).toString("latin1"),
      ]),
      isStillStaged,
      sentError(error),
    ];
  },

  async publish(root: number, control: number, sent: PublishJob<number, SentLive, PackedStat>): Promise<SentPublished> {
    const files = sent.files.map((fd) => new SyncFile(fd));
    const target =
      sent.target.by === "directory" ? sent.target : { by: sent.target.by, live: new SyncLive(...sent.target.live) };
    using disk = new SyncDisk(root, control);
    const expected = sent.expected.map((each) => ({ ...each, stat: each.stat && unpackStat(each.stat) }));
    let { reached, stats, written, changed, error } = await publish(disk, { ...sent, files, target, expected });
    if (reached === "finished") {
      if (target.by !== "directory") releaseSync(target.live.directory);
      for (const file of files)
        try {
          file.close();
        } catch (failure) {
          error = failure;
        }
    }
    return [reached, stats.map(packStat), written.map(([path, { fd }]) => [path, fd]), changed, sentError(error)];
  },
};
