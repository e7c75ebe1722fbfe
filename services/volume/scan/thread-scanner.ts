import { Threads } from "../../model/async/threads.js";
import { until } from "../../model/async/waiting.js";
import type { FilePath } from "../../model/paths/path.js";
import { isLeased, LEASE_BREAK } from "../kernel-lease.js";
import { STATX_BYTES } from "../native.js";
import { typeOfMode } from "../stat.js";
import { statAt } from "../thread/survey.js";
import type { Stat } from "../volume.js";
import type { Listed, ProbeRequest, ProbeResult, Scanner, SizedEntry } from "./scanner.js";
import type { listDirectories } from "./sync-scan.js";
import type { ScanJob } from "./worker.js";

/** The number of worker threads. One can read files while the other lists directories or waits for the disk. */
const THREADS_MAX = 2;
/** Jobs queued per thread, so that a thread does not idle while the event loop sends the next one. */
const JOBS_AHEAD_MAX = 16;

/** A job enters further directories until it has so many entries. Their stats take half a MiB. */
const DESCENT_ENTRIES = 2048;

const threads = new Threads({
  filename: new URL("./worker.js", import.meta.url).href,
  maxThreads: THREADS_MAX,
  concurrentTasksPerWorker: JOBS_AHEAD_MAX,
  // The workers open descriptors through libc, so Node would warn when they close them.
  trackUnmanagedFds: false,
});

const run = <T>(job: ScanJob): Promise<T> => threads.run(job);

function unpacked<Entry>(stats: Uint8Array, read: (view: DataView, at: number) => Entry): (Entry | undefined)[] {
  const view = new DataView(stats.buffer, stats.byteOffset, stats.length);
  const all: (Entry | undefined)[] = [];
  for (let at = 0; at < stats.length; at += STATX_BYTES) all.push(view.getUint32(at) ? read(view, at) : undefined);
  return all;
}

const sizeAt = (view: DataView, at: number): SizedEntry => ({
  type: typeOfMode(view.getUint16(at + 28, true)),
  sizeBytes: view.getUint32(at + 40, true) + 2 ** 32 * view.getUint32(at + 44, true),
});

/** Scans a local volume on threads of its own, so that neither the event loop nor the calls of writers wait for it. */
export class ThreadScanner implements Scanner {
  constructor(private readonly root: number) {}

  async list(directory: string): Promise<Listed> {
    return (await this.listAll([directory], 0, statAt)).get(directory)!;
  }

  sizes(directories: readonly string[], descends: boolean): Promise<Map<string, Listed<SizedEntry>>> {
    return this.listAll(directories, descends ? DESCENT_ENTRIES : 0, sizeAt);
  }

  private async listAll<Entry>(
    paths: readonly string[],
    entriesMax: number,
    read: (view: DataView, at: number) => Entry,
  ) {
    const lists = new Map<string, Listed<Entry>>();
    const job = { to: "list", root: this.root, paths, entriesMax } as const;
    for (const [path, listed] of await run<ReturnType<typeof listDirectories>>(job))
      lists.set(path, listed.is === "directory" ? { ...listed, stats: unpacked(listed.stats, read) } : listed);
    return lists;
  }

  async stats(directory: string, names: readonly string[]): Promise<(Stat | undefined)[]> {
    return unpacked(await run({ to: "stats", root: this.root, directory, names }), statAt);
  }

  digests(paths: readonly FilePath[], sizes: readonly number[]): Promise<(string | undefined)[]> {
    return run({ to: "digests", root: this.root, paths, sizes });
  }

  async probe(wanted: readonly ProbeRequest[], settledNs: bigint): Promise<ProbeResult[]> {
    const probed: ProbeResult[] = [];
    let pending = [...wanted.keys()];
    // A file cannot be opened while Samba or an NFS server holds a kernel lease on it (kernel-lease.ts). The failed
    // open asks the holder to release the lease, so retry those files. Waiting here rather than in the worker keeps the
    // threads free, and lets all holders respond in parallel.
    await until(LEASE_BREAK, async () => {
      const some = pending.map((at) => wanted[at]!);
      const found = await run<ProbeResult[]>({ to: "probe", root: this.root, wanted: some, settledNs });
      for (const [at, each] of found.entries()) probed[pending[at]!] = each;
      pending = pending.filter((at) => isUnderLease(probed[at]!));
      return pending.length === 0;
    });
    return probed;
  }
}

const isUnderLease = (probed: ProbeResult): boolean => probed.is === "unreadable" && isLeased(probed.code);
