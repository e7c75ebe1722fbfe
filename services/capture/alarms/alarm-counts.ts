import { ulid } from "ulid";
import type { AlarmScope } from "../../model/alarm-scope.js";
import { allOf } from "../../model/async/each.js";
import { coalesced, Semaphore } from "../../model/async/serial.js";
import { waitFor } from "../../model/async/waiting.js";
import { isErased } from "../../model/erased-paths.js";
import type { IncarnationId } from "../../model/operation.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { RemedyParts } from "../../restore/rescue/remedies.js";
import { type DutyCandidate, isLivingRival, isOnDuty } from "../../scheduler/duty.js";
import type { Scheduler } from "../../scheduler/scheduler.js";
import { orFromReserve, unlessFull } from "../../volume/reserve/reserve-use.js";
import { succeeded } from "../../volume/volume.js";
import { type LossFiles, remainsNameOf } from "../engine/loss-files.js";
import { isTreeGone } from "../gone.js";
import type { Alarms } from "./alarms.js";
import { countRemains, type Remains, stillRemains } from "./remains.js";

/** Each file here asks for a count, and is named `<incident>.<incarnation>.<ULID>`. It is empty. */
const DIRECTORY = "captures/counts";
const REQUEST = /^([0-9A-Z]{26})\.([0-9A-Z]{26})\.[0-9A-Z]{26}$/;
/** How many counts a replica runs at a time. With two, a long one does not hold up all others. */
const RUNNING_MAX = 2;
/** How long a capture waits for a count that may end an alarm, so that its caller is not told of that alarm again. */
const CAPTURE_WAIT_MS_MAX = 2_000;

interface CountDependencies extends RemedyParts, DutyCandidate {
  readonly scheduler: Pick<Scheduler, "start">;
  readonly alarms: Alarms;
  readonly lossFiles: LossFiles;
  warn(what: string, error: unknown): void;
}

/**
 * Counts the remains of alarms, and settles an alarm by the result. A count is a job without a time limit: its request
 * lies on the volume until the result does, so it outlasts its caller, and another replica repeats it after a crash.
 *
 * A count reads each file that has changed since the good state. So after a capture or a restore, it is repeated only
 * if a file that the last count has named is sound again.
 */
export class AlarmCounts {
  private readonly running = new Map<string, { run: () => Promise<Remains | undefined>; callers: number }>();
  private readonly slots = new Semaphore(RUNNING_MAX);
  /** Aborted when the replica drains. The first `poll` brings it. */
  private stop = new AbortController().signal;

  constructor(private readonly dependencies: CountDependencies) {}

  async lastOf(incident: string): Promise<Remains | undefined> {
    return (await this.dependencies.lossFiles.read<Remains>(remainsNameOf(incident)))?.header;
  }

  async isCounting(incident: string): Promise<boolean> {
    return this.running.has(incident) || (await this.requests()).some((each) => each.incident === incident);
  }

  /** Stores the request for a count, and starts it. `counted` never rejects, and has no result after a drain. */
  async start(incident: string): Promise<{ counted: Promise<Remains | undefined> }> {
    const { volume, incarnation } = this.dependencies;
    const request = async (): Promise<void> => {
      for (const each of ["captures", DIRECTORY])
        await succeeded(volume.makeDirectory(volume.control(each)), ["EEXIST"]);
      await volume.createWith(volume.control(`${DIRECTORY}/${incident}.${incarnation.id}.${ulid()}`), "", false);
    };
    await orFromReserve(request).catch(unlessFull);
    return { counted: this.run(incident) };
  }

  /** Call this when a capture or a restore of `tree`, which began at `beganMs`, has ended. It never throws. */
  async afterChange(tree: string, { beganMs = 0, isRescue = false }): Promise<void> {
    const review = async (): Promise<void> => {
      const awaited: Promise<unknown>[] = [];
      for (const alarm of await this.dependencies.alarms.scopesAt(tree, { isCached: true })) {
        if ((await this.dropIfPurged(alarm)) || !(await this.isDue(alarm, tree, isRescue))) continue;
        const { counted } = await this.start(alarm.incident);
        if (alarm.timeMs < beganMs) awaited.push(counted);
      }
      if (awaited.length > 0) await waitFor(allOf(awaited), CAPTURE_WAIT_MS_MAX);
    };
    await review().catch((error: unknown) => this.dependencies.warn("the alarms of a tree were not checked", error));
  }

  /** Call this when a job has brought back contents that the alarm counts as ruined. It never throws. */
  async afterRuin(incident: string): Promise<void> {
    const { alarms, lossFiles, warn } = this.dependencies;
    const review = async (): Promise<void> => {
      if (!(await alarms.unsettle(incident))) return;
      await lossFiles.remove(remainsNameOf(incident));
      await this.start(incident);
    };
    await review().catch((error: unknown) => warn("the files of an alarm were not counted again", error));
  }

  /** Ends the alarms whose losses a purge of `path` has erased. The others get a count without the erased names. */
  async afterPurge(path: string): Promise<void> {
    const { alarms, lossFiles } = this.dependencies;
    for (const alarm of await alarms.scopesAt(path, { hasSettled: () => true })) {
      if (await this.dropIfPurged(alarm)) continue;
      const { files = [], lost } = (await this.lastOf(alarm.incident)) ?? {};
      const isNamed = [lost, ...files.map((each) => each.path)].some((each) => each && isWithin(each, path));
      if (isNamed) await lossFiles.remove(remainsNameOf(alarm.incident));
      if (isNamed || (isErased(alarm.good.erased, path) && !alarm.isRuinous)) await this.start(alarm.incident);
    }
  }

  /** Takes over the counts of dead replicas. */
  async poll(stop: AbortSignal): Promise<void> {
    const { dependencies } = this;
    this.stop = stop;
    for (const { incident, incarnation } of await this.requests()) {
      if (this.running.has(incident) || (await isLivingRival(dependencies, incarnation))) continue;
      if (incarnation === dependencies.incarnation.id || (await isOnDuty(dependencies))) void this.run(incident);
    }
  }

  private async dropIfPurged({ incident, good, tree }: AlarmScope): Promise<boolean> {
    const isPurged = isErased(good.erased, tree);
    if (isPurged) await this.dependencies.alarms.drop(incident);
    return isPurged;
  }

  /** Whether a count might now settle the alarm, or its last one is outdated by a rescue. */
  private async isDue(alarm: AlarmScope, tree: string, isRescue: boolean): Promise<boolean> {
    const { dependencies } = this;
    const isOpen = alarm.good.role?.is === "good state";
    const last = await this.lastOf(alarm.incident);
    if (last && isRescue) return true;
    // The program that has ruined the files may still run, so only an operator closes such an alarm.
    if (isOpen && alarm.isRuinous) return false;
    const named = isOpen ? last?.lost : last?.files[0]?.path;
    if (named) return isWithin(named, tree) && !(await stillRemains(dependencies, alarm, named, isOpen));
    return !isOpen || !(await isTreeGone(dependencies.volume, alarm.tree as FilePath | ""));
  }

  /** Returns the result of a count that begins after this call. */
  private async run(incident: string): Promise<Remains | undefined> {
    const { scheduler, warn } = this.dependencies;
    const count = () => this.slots.run(() => scheduler.start("count of an alarm", () => this.count(incident)));
    const shared = this.running.get(incident) ?? { run: coalesced(count), callers: 0 };
    this.running.set(incident, shared);
    shared.callers += 1;
    try {
      return await shared.run();
    } catch (error) {
      if (!this.stop.aborted) warn("the count of an alarm has failed", error);
      return undefined;
    } finally {
      if (--shared.callers === 0) this.running.delete(incident);
    }
  }

  private async count(incident: string): Promise<Remains | undefined> {
    const { dependencies, stop } = this;
    const { alarms, lossFiles, volume } = dependencies;
    const requests = (await this.requests()).filter((each) => each.incident === incident);
    const alarm = await alarms.scopeWith(incident);
    const remains: Remains = { timeMs: Date.now(), filesDiffering: 0, filesDamaged: 0, files: [], isComplete: false };
    try {
      if (!alarm) return undefined;
      await countRemains(dependencies, alarm, remains, stop).catch((error: unknown) => {
        stop.throwIfAborted();
        dependencies.warn("the count of an alarm is not complete", error);
      });
      await lossFiles.write(remainsNameOf(incident), remains).catch(unlessFull);
      await alarms.settle(alarm, remains);
      return remains;
    } finally {
      // A count that fails is not repeated at once, since it would fail at each heartbeat.
      for (const { name } of stop.aborted ? [] : requests)
        await succeeded(volume.unlink(volume.control(`${DIRECTORY}/${name}`)), ["ENOENT"]);
    }
  }

  private async requests() {
    const { volume } = this.dependencies;
    return ((await volume.list(volume.control(DIRECTORY))) ?? []).flatMap((name) => {
      const [, incident, incarnation] = REQUEST.exec(name) ?? [];
      return incident ? { name, incident, incarnation: incarnation as IncarnationId } : [];
    });
  }
}
