import { ulid } from "ulid";
import { ArgumentInvalidError } from "../../errors/index.js";
import type { History } from "../../history/history.js";
import type { AlarmScope } from "../../model/alarm-scope.js";
import { LOSS_KINDS } from "../../model/damage.js";
import { isWithin } from "../../model/paths/path.js";
import { type AlarmFinding, type OpenAlarm, openAlarmsIn, type Snapshot } from "../../model/snapshot.js";
import type { Incident } from "../../monitoring/incidents/incident.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import { decodeSuspects, type Suspects } from "../../monitoring/incidents/suspects.js";
import { orFromReserve, unlessFull } from "../../volume/reserve/reserve-use.js";
import { detailsNameOf, type LossFiles } from "../engine/loss-files.js";
import type { Accident, AlarmDetails } from "./accident.js";
import { noticeOf, STAYING } from "./notice.js";
import { LASTING_MS_MAX } from "./rounds.js";
import { tallyNameOf } from "./tally.js";

const SWEEP_MS = 3_600_000;
/** A suffix that fewer files have got may be that of a conversion, and not of the attack. */
const SUFFIXED_MIN = 5;
/** How long a good state stays after its alarm is closed. People close alarms before they have seen all the damage. */
const CLOSED_MS = 30 * 24 * 3_600_000;

/**
 * Opens and closes alarms about mass deletion or damage. The manifest is the source of truth: an alarm is open while
 * the manifest has its "good state" snapshots, from before the damage. The incident is derived from those snapshots, so
 * it is still recorded after a crash between the two steps, and on a volume rebuilt from its mirror.
 */
export class Alarms {
  /** The incident ids of the open alarms whose incidents are already stored on the volume. */
  private recorded = new Set<string>();
  private sweptMs = performance.now();

  constructor(
    private readonly history: Pick<History, "snapshotting" | "catalog" | "manifests">,
    private readonly incidents: Pick<Incidents, "ledger" | "keep" | "end" | "open" | "close">,
    private readonly files: LossFiles,
    /** Called at the replica that has recorded the incident. */
    private readonly onOpened: (incident: string, message: string) => void,
  ) {}

  /**
   * Opens an alarm. It replaces an open alarm with the same good state. `known` are the alarms that were open before
   * the losses were counted.
   */
  async open({ good, latest, details }: Accident, finding: AlarmFinding, known: readonly OpenAlarm[]): Promise<void> {
    const incident = ulid();
    const replaced = openAlarmsIn([good])[0]?.incident;
    const change = (all: readonly Snapshot[]): readonly Snapshot[] => {
      const reported = all.filter(
        ({ id, path, role }) =>
          path === good.path &&
          id >= good.id &&
          (role?.is === "precaution" || (role?.is === "good state" && role.incident === replaced)),
      );
      // The tree has an alarm that is not in `known`, so a concurrent capture has reported the same damage. Open no
      // second alarm. Only delete the provisional snapshots that would have become its good state.
      if (alarmsOf(all, good.path).some((id) => !known.some((each) => each.incident === id)))
        return all.filter((each) => !reported.includes(each) || each.role?.is !== "precaution");
      return all.flatMap((each) => {
        if (!reported.includes(each)) return each;
        // Of the snapshots that this alarm takes over (`reported`), keep only the oldest and `latest`. The oldest
        // stores `finding`, the counts of lost files. It is normally `good`, unless `good` was deleted meanwhile.
        const role = { is: "good state", incident, ...(each === reported[0] && { finding }) } as const;
        return role.finding || each.id === latest.id ? { ...each, expireMs: undefined, role } : [];
      });
    };
    // The damage may have filled the volume, and the alarm must open nevertheless. So the details may be omitted, and
    // the manifest update may use the reserved disk space (I20).
    await this.files.write(detailsNameOf(incident), details).catch(unlessFull);
    await orFromReserve(() => this.history.snapshotting.revise(good.path, change));
    await this.poll();
    for (const id of alarmsOf(await this.goodStates(), good.path).slice(STAYING.first, -STAYING.last))
      await this.close(id, { keepsGood: false });
  }

  /** What the alarm of a good state has found, also if it is closed. Undefined for any other snapshot. */
  async scopeOf(good: Snapshot): Promise<AlarmScope | undefined> {
    const { role } = good;
    if (role?.is !== "good state" && role?.is !== "former good state") return undefined;
    const timeMs = role.is === "good state" ? role.finding?.timeMs : role.alarmMs;
    if (timeMs === undefined) return undefined;
    // Without the details, each change in the tree may be one of the losses.
    const { tree = good.path, kinds = LOSS_KINDS, evidence = [] } = (await this.detailsOf(role.incident)) ?? {};
    const suffix = evidence.find(({ kind, files }) => kind === "NEW_SUFFIX" && files >= SUFFIXED_MIN)?.suffix ?? "";
    return { incident: role.incident, good, timeMs, tree, kinds, suffix };
  }

  /** The open alarms at, above and below `path`, oldest first. */
  async scopesAt(path: string): Promise<AlarmScope[]> {
    const scopes: AlarmScope[] = [];
    for (const { good } of openAlarmsIn(await this.goodStates()))
      if (isWithin(path, good.path) || isWithin(good.path, path)) scopes.push((await this.scopeOf(good))!);
    return scopes;
  }

  /** Reads the details of an alarm. A stored alarm may have none, as when the volume was full. */
  async detailsOf(incident: string): Promise<AlarmDetails | undefined> {
    return (await this.files.read<AlarmDetails>(detailsNameOf(incident)))?.header;
  }

  /**
   * Records the incident of each open alarm that has none yet. Once per SWEEP_MS it also removes old `LossFiles`
   * (stored counts of lost files, and details of alarms) that no good state needs.
   */
  async poll(): Promise<void> {
    const { manifests } = this.history;
    const catalog = manifests.catalogOf(manifests.known.manifest);
    const open = openAlarmsIn(await catalog.goodStates());
    for (const alarm of open) if (!this.recorded.has(alarm.incident)) await orFromReserve(() => this.record(alarm));
    this.recorded = new Set(open.map(({ incident }) => incident));
    if (performance.now() - this.sweptMs < SWEEP_MS) return;
    this.sweptMs = performance.now();
    const kept = open.flatMap(({ incident, good }) => [detailsNameOf(incident), tallyNameOf(good.path)]);
    for (const { role } of await catalog.formerGoodStates())
      if (role?.is === "former good state") kept.push(detailsNameOf(role.incident));
    await this.files.sweep(Date.now() - LASTING_MS_MAX, new Set(kept));
  }

  /** Records the incident of an alarm, then ends the incidents of the alarms that this alarm replaces. */
  private async record(open: OpenAlarm): Promise<void> {
    const { incidents, history } = this;
    const same = (await incidents.ledger.all())
      .map(({ incident }) => incident)
      .filter(({ alarm, resolveTimeMs }) => alarm?.snapshot === open.good.name && resolveTimeMs === undefined);
    const isFollowUp = same.some(({ id }) => id !== open.incident);
    const notice = await noticeOf(await history.catalog(), open, await this.detailsOf(open.incident), isFollowUp);
    if (await incidents.keep(open.incident, notice)) this.onOpened(open.incident, notice.message);
    if (!isFollowUp) return;
    // A newer alarm may have replaced `open` meanwhile. So read which alarms are open now, and end all the others.
    const current = alarmsOf(await this.goodStates(), open.good.path);
    for (const id of [open.incident, ...same.map((each) => each.id)]) if (!current.includes(id)) await this.end(id);
  }

  private async goodStates(): Promise<Snapshot[]> {
    return await (await this.history.catalog()).goodStates();
  }

  private async end(id: string): Promise<void> {
    await orFromReserve(() => this.incidents.end(id));
    const isKept = ({ role }: Snapshot): boolean => role?.is === "former good state" && role.incident === id;
    if (!(await (await this.history.catalog()).formerGoodStates()).some(isKept)) await this.files.remove(detailsNameOf(id));
  }

  /**
   * Lists the "suspects" of each alarm, open or closed: the snapshots that were taken after its good state, and so may
   * contain damaged files.
   */
  async suspects(): Promise<Suspects[]> {
    // The suspects of an open alarm are derived from the snapshots, and those of a closed alarm come from a list that
    // `close` has stored. Read the snapshots first, so that an alarm that closes between the two reads is not missed.
    const all = await Array.fromAsync((await this.history.catalog()).snapshotsAfter(0));
    const stored = [...(await this.incidents.ledger.suspects())].map(([name, text]) => decodeSuspects(name, text, all));
    const damaged = stored.find(({ isDamaged, snapshots }) => isDamaged && snapshots.length > 0);
    if (damaged) {
      const message =
        `The file .safefile/incidents/suspects.${damaged.incident}.* is damaged, so all snapshots from the time of ` +
        "that alarm count as suspect. Delete those that hold its damage, then remove the file.";
      this.incidents.open("suspects", { kind: "CORRUPTION", message });
    } else this.incidents.close("suspects");
    return [...suspectsIn(all), ...stored];
  }

  /** Stores the list of snapshots that may hold an alarm's damage. Removes lists whose snapshots are all deleted. */
  private async storeSuspects(id: string): Promise<void> {
    const { ledger } = this.incidents;
    const stored = await ledger.suspects();
    const all = await Array.fromAsync((await this.history.catalog()).snapshotsAfter(0));
    const own = suspectsIn(all).find(({ incident }) => incident === id);
    if (own?.snapshots.length) await ledger.addSuspects(own);
    for (const [name, text] of stored) {
      const { snapshots } = decodeSuspects(name, text, all);
      if (!all.some((each) => snapshots.includes(each.id))) await ledger.removeSuspects(name);
    }
  }

  /** Closes an alarm. Its good state gets an expiry, and its later snapshot is deleted. Idempotent. */
  async close(id: string, { keepsGood = true } = {}): Promise<{ incident: Incident; wasOpen: boolean }> {
    const find = async () => (await this.incidents.ledger.all()).find(({ incident }) => incident.id === id)?.incident;
    // The ledger does not list an incident whose file is damaged. Such an incident is reconstructed from its snapshots
    // here, since otherwise the alarm could never be closed and the snapshots would stay for ever.
    const isKept = ({ role }: Snapshot): boolean => role?.is === "good state" && role.incident === id;
    const catalog = await this.history.catalog();
    const goodStates = await catalog.goodStates();
    const kept = goodStates.filter(isKept);
    const [named] = await Array.fromAsync(openAlarmsIn(kept), (each) => noticeOf(catalog, each, undefined, false));
    const incident = (await find()) ?? (named && { ...UNNAMED, ...named, id });
    if (incident?.kind !== "ALARM") {
      const problem = incident ? "names an incident that is no alarm, and ends by itself" : "names no incident";
      throw new ArgumentInvalidError({ field: "incident_id", problem });
    }
    const followUp = openAlarmsIn(goodStates).find(({ good }) => good.name === incident.alarm?.snapshot);
    if (followUp && followUp.incident !== id) {
      const problem = `names an alarm whose damage went on: check and close ${followUp.incident}, which has replaced it`;
      throw new ArgumentInvalidError({ field: "incident_id", problem });
    }
    // The list of suspect snapshots is derived from the good state, so store the list while that has its role.
    await orFromReserve(() => this.storeSuspects(id));
    const closed = (each: Snapshot): Snapshot[] => {
      if (!isKept(each)) return [each];
      const [open] = keepsGood ? openAlarmsIn([each]) : [];
      if (!open) return [];
      const role = { is: "former good state", incident: id, alarmMs: open.finding.timeMs } as const;
      return [{ ...each, role, expireMs: Date.now() + CLOSED_MS }];
    };
    const path = kept[0]?.path;
    if (path !== undefined) await orFromReserve(() => this.history.snapshotting.revise(path, (all) => all.flatMap(closed)));
    await this.end(id);
    const wasOpen = incident.resolveTimeMs === undefined;
    return { incident: { resolveTimeMs: Date.now(), ...((await find()) ?? incident) }, wasOpen };
  }
}

const UNNAMED = { incarnation: "", subject: "", operation: "", revision: 0, traceId: "" };

/** For each open alarm, the snapshots of its tree that follow its good state. */
const suspectsIn = (all: readonly Snapshot[]): Suspects[] =>
  all.flatMap(({ path: tree, role }, at) => {
    if (role?.is !== "good state" || !role.finding) return [];
    const later = all.slice(at + 1).filter(({ path }) => isWithin(path, tree) || isWithin(tree, path));
    return { incident: role.incident, tree, snapshots: later.map(({ id }) => id) };
  });

/** The incidents of the open alarms of exactly that tree, oldest first. */
const alarmsOf = (all: readonly Snapshot[], tree: string): string[] =>
  openAlarmsIn(all).flatMap(({ good, incident }) => (good.path === tree ? incident : []));
