import { CaptureState, type Incident, IncidentKind } from "@safefile/client";
import { Rng } from "../../test/locks/leases/rng.js";
import { connectToAny } from "./caller.js";
import type { Cluster } from "./cluster.js";
import { ContestedFile } from "./contested-file.js";
import { Election } from "./election.js";
import { ErasureDrill } from "./erasure-drill.js";
import { Followers } from "./followers.js";
import { GuardProbe } from "./guard-probe.js";
import { CONTESTED, credentialsOf, PROGRAMS, SITE } from "./guards.js";
import { type Reported, reportedBy } from "./reported.js";
import { RestoreDrill } from "./restore-drill.js";
import { every, Retrier } from "./retrier.js";
import { LOG, RotatedLog } from "./rotated-log.js";
import { Violation } from "./violation.js";

const RESTORE_MS = 23_000;
const PROBE_MS = 30_000;
const CONTEST_MS = 3_100;
const ERASURE_MS = 97_000;

/** The rotation of the log, the damage before a restore and the contested file bring changes from outside. */
export const isOfPrograms = ({ kind, path, message }: Incident): boolean =>
  kind === IncidentKind.EXTERNAL_CHANGE &&
  ([SITE, CONTESTED].some((tree) => path.startsWith(`${tree}/`)) || message.includes(LOG));

/** A leader, followers, a rotated log, a contested file, restores and erasures beside the load. */
export class Programs {
  readonly election: Election;
  readonly followers: Followers;
  readonly log: RotatedLog;
  readonly drill: RestoreDrill;
  readonly contested: ContestedFile;
  readonly erasure: ErasureDrill;
  readonly probe: GuardProbe;
  /** The errors after which a call was repeated, by reason. */
  readonly errors = new Map<string, number>();
  private readonly admin: Retrier;

  constructor(cluster: Cluster, seed: number) {
    const { volume, addresses, keys } = cluster;
    const rng = new Rng(seed + 2);
    const as = (subject: string, lifeSeconds?: number) =>
      new Retrier(cluster.clientsOf(subject, lifeSeconds), rng, this.errors);
    const connect = (subject: string) => () => connectToAny(addresses, rng, credentialsOf(keys, subject));
    this.admin = as("admin");
    this.election = new Election(volume, connect("leader"), as("leader"), rng);
    this.followers = new Followers(connect("follower"), as("publisher"));
    this.log = new RotatedLog(volume, as("logger"));
    this.drill = new RestoreDrill(volume, as("restorer"), rng);
    this.contested = new ContestedFile(volume, as("editor"), rng);
    this.erasure = new ErasureDrill(volume, this.admin);
    this.probe = new GuardProbe(as);
  }

  /** Goes on until `stop`, and then ends what is under way. */
  async run(stop: AbortSignal): Promise<void> {
    await Promise.all([
      this.election.run(stop),
      this.followers.run(stop),
      this.log.run(stop),
      every(RESTORE_MS, stop, () => this.drill.round()),
      every(CONTEST_MS, stop, () => this.contested.round()),
      every(ERASURE_MS, stop, () => this.erasure.round()),
      every(PROBE_MS, stop, () => this.probe.round()),
    ]);
  }

  /** Returns the newest revision of each of their paths, to be compared with the disk and with a rebuilt volume. */
  async judge(): Promise<Map<string, Reported>> {
    await this.probe.judge();
    const incidents = await this.admin.call(LOG, (client, signal) => Array.fromAsync(client.incidents({ signal })));
    await this.log.judge(incidents.filter(isOfPrograms).map(({ message }) => message));
    return await this.admin.call(PROGRAMS, async (client, signal) => {
      // Only a capture brings the rotated logs into the history.
      const { progress, problems } = await client.captures.run(PROGRAMS, { signal });
      if (progress?.state !== CaptureState.SUCCEEDED)
        throw Violation.at(PROGRAMS, "a whole capture", problems.map(({ path, reason }) => `${path} ${reason}`).join());
      const newest = await Array.fromAsync(client.revisions(PROGRAMS, { recursive: true, signal }));
      return new Map(newest.map((each) => [each.path, reportedBy(each)]));
    });
  }
}
