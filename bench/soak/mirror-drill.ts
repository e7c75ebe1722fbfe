import { execFile } from "node:child_process";
import { globSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { durationMs } from "@bufbuild/protobuf/wkt";
import type { SafefileClient } from "@safefile/client";
import { describe, type Reported, reportedBy } from "./reported.js";
import { PATIENCE_MS, type Retrier } from "./retrier.js";
import { Violation } from "./violation.js";

const SERVER = fileURLToPath(new URL("../../services/server/main.js", import.meta.url));
const MIRROR = "the mirror";

/** Follows the mirror during the run, and in the end makes a new volume of it. */
export class MirrorDrill {
  lagMsMax = 0;
  /** What the verification has read. */
  states = 0;
  sizeBytes = 0;
  /** All that has arrived in the mirror, also what has expired since. A replica's own count ends with each kill. */
  sentBytes = 0;
  private arrived = new Set<string>();

  constructor(
    private readonly url: string,
    private readonly retrier: Retrier,
  ) {}

  /** A lag is only recorded: it depends on the machine and on the kills. */
  async look(): Promise<void> {
    const { lag, refused, problem } = await this.retrier.call(MIRROR, (client, signal) => client.getMirror({ signal }));
    if (refused) throw Violation.at(MIRROR, "it takes the history of its volume", problem);
    this.lagMsMax = Math.max(this.lagMsMax, lag ? durationMs(lag) : 0);
    this.count();
  }

  /** Each file stays for `mirrorKeepMs`, which is longer than the time between two polls. */
  private count(): void {
    const directory = fileURLToPath(this.url);
    const before = this.arrived;
    this.arrived = new Set();
    for (const key of globSync("{manifests,packs,objects,audit}/**", { cwd: directory })) {
      const stat = statSync(join(directory, key), { throwIfNoEntry: false });
      if (!stat?.isFile()) continue;
      const put = `${key} ${stat.mtimeMs}`;
      this.arrived.add(put);
      if (!before.has(put)) this.sentBytes += stat.size;
    }
  }

  /** Waits until the mirror has caught up, reads all its states back, and rebuilds the newest in `directory`. */
  async rebuild(directory: string): Promise<void> {
    await this.retrier.call(MIRROR, (client, signal) => client.waitForMirror({ signal }));
    this.count();
    await this.retrier.call(MIRROR, async (client, signal) => {
      for await (const { event } of client.verifyMirror({ allStates: true, dryRun: true, signal })) {
        if (event.case === "finding") throw Violation.at(event.value.key, "a sound mirror", event.value.message);
        if (event.case === "summary")
          [this.states, this.sizeBytes] = [Number(event.value.states), Number(event.value.bytes)];
      }
    });
    if (this.states === 0) throw Violation.at(MIRROR, "it has caught up", "no state");
    // The server would refuse the variables of the benchmarks as unknown settings.
    const options = { env: {}, timeout: PATIENCE_MS };
    await promisify(execFile)(process.execPath, [SERVER, "rebuild", directory, "--from", this.url], options).catch(
      (error: Error & { stdout: string }) => {
        throw Violation.at(MIRROR, "a rebuild that loses nothing", `${error.message}${error.stdout}`);
      },
    );
  }
}

/** Each path must have the same newest revision on the rebuilt volume, also if that is a deletion. */
export async function compareHeads(rebuilt: Retrier, heads: ReadonlyMap<string, Reported>): Promise<void> {
  for (const [path, head] of heads) {
    const newest = async (client: SafefileClient, signal: AbortSignal): Promise<string> => {
      for await (const revision of client.revisions(path, { pageSize: 1, signal }))
        return describe(reportedBy(revision));
      return "no revision";
    };
    const found = await rebuilt.call(path, newest);
    if (found !== describe(head)) throw Violation.at(path, describe(head), `${found} on the rebuilt volume`);
  }
}
