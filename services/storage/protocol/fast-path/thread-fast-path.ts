import { baseNameOf, type FilePath } from "../../../model/paths/path.js";
import { durabilityFailure, PosixHandle } from "../../../volume/handle.js";
import { PosixHeldFile } from "../../../volume/held-file.js";
import { HeldName } from "../../../volume/network/held-name.js";
import { type PackedStat, packStat, unpackInspected, unpackStat } from "../../../volume/stat.js";
import { loadJobs, sendJob, slots, type ThreadVolume, thread } from "../../../volume/thread/thread.js";
import type { BatonLocation } from "../baton.js";
import { fastPathCounts } from "./counts.js";
import type { Entered, EnterJob, FastPath, Prefill, Published, PublishJob } from "./jobs.js";
import type { SentEntered, SentError, SentLive, SentPrefill, SentPublished } from "./wire.js";

const sentPrefill = ({ bytes, mode, mtimeNs, owner }: Prefill): SentPrefill => [
  slots.put(bytes),
  bytes.length,
  mode,
  mtimeNs,
  owner?.uid,
  owner?.gid,
];

/**
 * Runs the fast path (the batched file calls of a small change) on a local volume's I/O thread. All jobs from one turn
 * of the event loop are sent to the thread together.
 */
export class ThreadFastPath implements FastPath {
  /** Resolves when the thread has loaded the code of the jobs, without which the replica cannot work. */
  readonly loaded = loadJobs(new URL("./on-thread.js", import.meta.url));

  constructor(private readonly volume: ThreadVolume) {}

  async enter(job: EnterJob): Promise<Entered> {
    const parts = job.parts.map(
      ([name, path, isFile, prefill]) => [name, path, isFile, prefill && sentPrefill(prefill)] as const,
    );
    const sent: EnterJob<SentPrefill> = { ...job, parts };
    const [files, batons, probes, isStillStaged, error] = await sendJob<SentEntered>(
      "enter",
      this.volume,
      sent,
      job.batons.length,
    );
    for (const [, , , prefill] of parts) if (prefill) slots.release(prefill[0]);
    return {
      files: files.map((fd) =>
        fd === undefined ? undefined : new PosixHandle(thread, fd, this.volume.onDurabilityError, false),
      ),
      batons: batons.map(([epoch, last], at) => {
        const { hash } = job.batons[at] as BatonLocation;
        return { hash, epoch, owner: job.operation, last };
      }),
      probes: probes.map(([directory, stat, isChangeable, inheritsNothing, filled, isNoDump, parents, sha256], at) => ({
        live: directory === undefined ? undefined : new HeldName(parts[at]?.[1] as FilePath, thread, directory),
        stat: stat && unpackStat(stat),
        isChangeable,
        inheritsNothing,
        isNoDump,
        parents,
        sha256: sha256 === undefined ? undefined : Buffer.from(sha256, "latin1"),
        filled: filled && unpackInspected(filled),
      })),
      isStillStaged,
      error: error && this.errorOf(error),
    };
  }

  async publish(publication: PublishJob): Promise<Published> {
    const { staged, files, target, expected, batons } = publication as PublishJob<PosixHandle, HeldName>;
    const sent: PublishJob<number, SentLive, PackedStat> = {
      staged,
      files: files.map(({ fd }) => fd),
      target:
        target.by === "directory"
          ? target
          : { by: target.by, live: [target.live.directory, baseNameOf(target.live.path)] },
      expected: expected.map((each) => ({ ...each, stat: each.stat && packStat(each.stat) })),
      batons,
    };
    const [reached, packed, held, changed, error] = await sendJob<SentPublished>(
      "publish",
      this.volume,
      sent,
      Math.max(1, files.length),
    );
    const stats = packed.map(unpackStat);
    const written = held.map(
      ([path, fd]) => [path, new PosixHeldFile(thread, fd, this.volume.onDurabilityError)] as const,
    );
    if (reached !== "finished") return { reached, stats, written, changed, error: error && this.errorOf(error) };
    fastPathCounts.onThread += 1;
    if (target.by !== "directory") target.live.closed();
    for (const file of files) file.closed(error && systemError(error));
    return { reached, stats, written };
  }

  private errorOf(error: SentError): Error {
    return error[2] ? durabilityFailure(this.volume.onDurabilityError, systemError(error)) : systemError(error);
  }
}

const systemError = ([code, message]: SentError): Error => Object.assign(new Error(message), { code });
