import { ulid } from "ulid";
import { ArgumentInvalidError } from "../../errors/index.js";
import { oldestFirst, type SnapshotCatalog } from "../../history/catalog/catalog.js";
import { ignoreDamagedCatalog } from "../../history/catalog/flush.js";
import type { History } from "../../history/history.js";
import type { AlarmScope } from "../../model/alarm-scope.js";
import { LOSS_KINDS } from "../../model/damage.js";
import {
  type AlarmFinding,
  type FormerGoodState,
  type OpenAlarm,
  openAlarmsIn,
  type Snapshot,
  unsettledAlarmsIn,
} from "../../model/snapshot.js";
import type { Incident } from "../../monitoring/incidents/incident.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import type { Suspects } from "../../monitoring/incidents/suspects.js";
import type { PastDependencies } from "../../past/dependencies.js";
import { orFromReserve, unlessFull } from "../../volume/reserve/reserve-use.js";
import { detailsNameOf, type LossFiles, remainsNameOf } from "../engine/loss-files.js";
import type { Accident, AlarmDetails } from "./accident.js";
import { noticeOf, STAYING } from "./notice.js";
import type { Remains } from "./remains.js";
import { LASTING_MS_MAX } from "./rounds.js";
import { mayFollow, SuspectSnapshots } from "./suspect-snapshots.js";
import { tallyNameOf } from "./tally.js";

const SWEEP_MS = 3_600_000;
/** A suffix that fewer files have got may be that of a conversion, and not of the attack. */
const SUFFIXED_MIN = 5;
/** How long a good state stays after its alarm is closed. People close alarms before they have seen all the damage. */
const CLOSED_MS = 30 * 24 * 3_600_000;
/** How many alarms of a tree that have ended by themselves keep their good states. Each reinstall may leave one. */
const RETURNED_MAX = 3;

type AlarmHistory = Pick<History, "snapshotting" | "catalog" | "manifests">;

/**
 * Opens and closes alarms about mass deletion or damage. The catalog is the source of truth: an alarm is open while
 * the catalog has its "good state" snapshots, from before the damage. The incident is derived from those snapshots, so
 * it is still recorded after a crash between the two steps, and on a volume rebuilt from its mirror.
 *
 *     open        `close` leads to unsettled. `settle` leads to returned, unless the alarm counts contents as ruined
 *     unsettled   closed, and perhaps with damaged files. `settle` leads to mended or accepted, and `open` back
 *     settled     mended, accepted or returned. Its good state stays until it expires. `unsettle` leads back from mended
 */
export class Alarms {
  /** The incident ids of the open alarms whose incidents are already stored on the volume. */
  private recorded = new Set<string>();
  private sweptMs = performance.now();
  private readonly history: AlarmHistory;
  private readonly suspectSnapshots: SuspectSnapshots;

  constructor(
    parts: PastDependencies & { readonly history: AlarmHistory },
    private readonly incidents: Pick<Incidents, "ledger" | "keep" | "end" | "open" | "close">,
    private readonly files: LossFiles,
    /** Called at the replica that has recorded the incident. */
    private readonly onOpened: (incident: string, message: string) => void,
  ) {
    this.history = parts.history;
    this.suspectSnapshots = new SuspectSnapshots(parts, incidents);
  }

  /**
   * Opens an alarm. It replaces an unsettled alarm with the same good state. `known` are the alarms that were open before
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
          (id === good.id || role?.is === "precaution" || (role?.is === "good state" && role.incident === replaced)),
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
    for (const id of alarmsOf(await this.goodStates(good.path), good.path).slice(STAYING.first, -STAYING.last))
      await this.drop(id);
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
    const hasCopies = evidence.some(({ kind }) => kind === "NEW_SUFFIX");
    const isRuinous = role.finding?.isRuinous ?? kinds.some((kind) => kind !== "deleted" && kind !== "edited");
    return { incident: role.incident, good, timeMs, tree, kinds, suffix, hasCopies, isRuinous };
  }

  /** The same by the id of the incident, as long as the good state stays. */
  async scopeWith(incident: string): Promise<AlarmScope | undefined> {
    const good = await this.goodStateOf(incident);
    return good && (await this.scopeOf(good));
  }

  /**
   * The unsettled alarms at, above and below `path`, oldest first. `hasSettled` selects settled ones, too. With
   * `isCached`, the newest changes of other replicas may be missing.
   */
  async scopesAt(
    path: string,
    { hasSettled, isCached }: { hasSettled?: (role: FormerGoodState) => boolean; isCached?: boolean } = {},
  ): Promise<AlarmScope[]> {
    const catalog = isCached ? this.knownCatalog : await this.history.catalog();
    const all = await catalog.goodStates(path, hasSettled !== undefined);
    const scopes: AlarmScope[] = [];
    for (const good of all) {
      const { role } = good;
      const isAsked =
        role?.is === "former good state"
          ? role.outcome === "unsettled" || hasSettled?.(role)
          : role?.is === "good state";
      const scope = isAsked && (await this.scopeOf(good));
      if (scope) scopes.push(scope);
    }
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
    // Verification reports a damaged table.
    const goodStates = await this.knownCatalog.goodStates().catch(ignoreDamagedCatalog);
    if (!goodStates) return;
    const open = openAlarmsIn(goodStates);
    for (const alarm of open) if (!this.recorded.has(alarm.incident)) await orFromReserve(() => this.record(alarm));
    this.recorded = new Set(open.map(({ incident }) => incident));
    if (performance.now() - this.sweptMs < SWEEP_MS) return;
    this.sweptMs = performance.now();
    const snapshots = await this.knownCatalog.goodStates("", true);
    this.suspectSnapshots.retain(new Set(unsettledAlarmsIn(snapshots).map(({ incident }) => incident)));
    const kept = open.map(({ good }) => tallyNameOf(good.path));
    for (const { role } of snapshots)
      if (role && "incident" in role) kept.push(detailsNameOf(role.incident), remainsNameOf(role.incident));
    await this.files.sweep(Date.now() - LASTING_MS_MAX, new Set(kept));
  }

  /** Records the incident of an alarm, then ends the incidents of the alarms that this alarm replaces. */
  private async record(open: OpenAlarm): Promise<void> {
    const { incidents } = this;
    const same = (await incidents.ledger.all())
      .map(({ incident }) => incident)
      .filter(({ alarm, resolveTimeMs }) => alarm?.snapshot === open.good.name && resolveTimeMs === undefined);
    const isFollowUp = same.some(({ id }) => id !== open.incident);
    const notice = await noticeOf(this.knownCatalog, open, await this.detailsOf(open.incident), isFollowUp);
    if (await incidents.keep(open.incident, notice)) this.onOpened(open.incident, notice.message);
    if (!isFollowUp) return;
    // A newer alarm may have replaced `open` meanwhile. So read which alarms are open now, and end all the others.
    const current = alarmsOf(await this.goodStates(open.good.path), open.good.path);
    for (const id of [open.incident, ...same.map((each) => each.id)]) if (!current.includes(id)) await this.end(id);
  }

  private get knownCatalog(): SnapshotCatalog {
    const { manifests } = this.history;
    return manifests.catalogOf(manifests.known.manifest);
  }

  private async goodStates(tree: string): Promise<Snapshot[]> {
    return await (await this.history.catalog()).goodStates(tree);
  }

  /** The snapshot to restore of the alarm `id`, open or closed. */
  private async goodStateOf(id: string): Promise<Snapshot | undefined> {
    const kept = await (await this.history.catalog()).keptBy(id);
    return kept.find(({ role }) => role?.is !== "good state" || role.finding);
  }

  private async end(id: string): Promise<void> {
    await orFromReserve(() => this.incidents.end(id));
    if (!(await this.goodStateOf(id))) await this.removeFiles(id);
  }

  private async removeFiles(id: string): Promise<void> {
    for (const name of [detailsNameOf(id), remainsNameOf(id)]) await this.files.remove(name);
  }

  /**
   * The *suspects* among `snapshots`, for each alarm that has or had some: those that hold a content which it counts as
   * ruined. One that takes longer than `waitMsMax` to judge counts as suspect.
   */
  async suspectsAmong(snapshots: readonly Snapshot[], waitMsMax = Infinity): Promise<Suspects[]> {
    // An alarm stores its marks before it is settled. So read the alarms first, or one that settles now would be missed.
    const alarms: AlarmScope[] = [];
    for (const { good, finding } of unsettledAlarmsIn(
      await this.goodStates(snapshots.length === 1 ? snapshots[0]!.path : ""),
    )) {
      const mayHaveRuin = finding.isRuinous !== false && snapshots.some((each) => mayFollow(each, good));
      const scope = mayHaveRuin ? await this.scopeOf(good) : undefined;
      if (scope?.isRuinous) alarms.push(scope);
    }
    return await this.suspectSnapshots.among(snapshots, alarms, waitMsMax);
  }

  /** The suspects of one alarm, oldest first. Those that it has not marked yet get their marks. */
  async suspectsOf(incident: string, tree: string, waitMsMax = Infinity): Promise<Snapshot[]> {
    const all = (await Array.fromAsync((await this.history.catalog()).snapshotsAround(tree))).sort(oldestFirst);
    const lists = await this.suspectsAmong(all, waitMsMax);
    const ids = new Set(lists.flatMap((each) => (each.incident === incident ? each.snapshots : [])));
    return all.filter(({ id }) => ids.has(id));
  }

  /** The incident of an alarm. If the ledger has pruned it or cannot read it, it is made anew from the good state. */
  async incidentOf(id: string): Promise<Incident | undefined> {
    const stored = (await this.incidents.ledger.all()).find(({ incident }) => incident.id === id)?.incident;
    const good = stored ? undefined : await this.goodStateOf(id);
    const finding = good?.role && "finding" in good.role ? good.role.finding : undefined;
    if (!good || !finding) return stored;
    const notice = await noticeOf(this.knownCatalog, { good, incident: id, finding }, undefined, false);
    return { ...UNNAMED, ...notice, id, ...(good.expireMs && { resolveTimeMs: good.expireMs - CLOSED_MS }) };
  }

  /**
   * Closes an alarm, which stays unsettled until a count. Its good state gets an expiry, and its later snapshot is
   * deleted. `filesAccepted` also applies to one that is closed already. Idempotent.
   */
  async close(id: string, filesAccepted?: number): Promise<{ incident: Incident; wasOpen: boolean }> {
    const incident = await this.closable(id);
    await this.retire(id, (role) =>
      role.outcome === "unsettled" && filesAccepted !== undefined ? { ...role, filesAccepted } : role,
    );
    await this.suspectSnapshots.prune(() => this.history.catalog());
    const wasOpen = incident.resolveTimeMs === undefined;
    return { incident: { resolveTimeMs: Date.now(), ...((await this.incidentOf(id)) ?? incident) }, wasOpen };
  }

  /** The incident `id`. Throws unless it is an alarm that `close` would take. */
  async closable(id: string): Promise<Incident> {
    const incident = await this.incidentOf(id);
    if (incident?.kind !== "ALARM") {
      const problem = incident ? "names an incident that is no alarm, and ends by itself" : "names no incident";
      throw new ArgumentInvalidError({ field: "incident_id", problem });
    }
    const open = openAlarmsIn(await this.goodStates(incident.path));
    const followUp = open.find(({ good }) => good.name === incident.alarm?.snapshot);
    if (followUp && followUp.incident !== id) {
      const problem = `names an alarm whose damage went on: check and close ${followUp.incident}, which has replaced it`;
      throw new ArgumentInvalidError({ field: "incident_id", problem });
    }
    return incident;
  }

  /** Settles an alarm if `remains` allow that. `alarm` is from before that count began. */
  async settle({ incident, good, isRuinous }: AlarmScope, remains: Remains): Promise<void> {
    const { role } = good;
    const { isComplete, filesDamaged, lost } = remains;
    const isOpen = role?.is === "good state";
    const isUnsettled = role?.is === "former good state" && role.outcome === "unsettled";
    const isBack = isOpen && !isRuinous && isComplete && lost === undefined;
    const isMended = isUnsettled && isComplete && filesDamaged === 0;
    const isAccepted = isUnsettled && filesDamaged <= (role.filesAccepted ?? -1);
    if (!isBack && !isMended && !isAccepted) return;
    if (isRuinous) await this.suspectsOf(incident, good.path);
    const outcome = isBack ? "returned" : isMended ? "mended" : "accepted";
    await this.retire(incident, (now) =>
      now.outcome === "unsettled" ? { ...now, outcome, settledMs: Date.now() } : now,
    );
    const returned = await this.scopesAt(good.path, { hasSettled: (each) => each.outcome === "returned" });
    const own = returned.filter(({ good: { path, role } }) => path === good.path && role && "settledMs" in role);
    for (const each of own.slice(0, -RETURNED_MAX)) await this.drop(each.incident);
  }

  /** Makes a mended alarm unsettled again. Returns whether it is closed and unsettled now. */
  async unsettle(id: string): Promise<boolean> {
    const role = (await this.goodStateOf(id))?.role;
    if (role?.is !== "former good state") return false;
    if (role.outcome !== "mended") return role.outcome === "unsettled";
    await this.retire(id, (now) => {
      const { settledMs: _, filesAccepted: __, ...rest } = now;
      return now.outcome === "mended" ? { ...rest, outcome: "unsettled" } : now;
    });
    return true;
  }

  /** Ends an alarm, open or closed, and deletes its snapshots. Only the marks of its suspects stay. */
  async drop(id: string): Promise<void> {
    const { good, isRuinous } = (await this.scopeWith(id)) ?? {};
    if (good && isRuinous) await this.suspectsOf(id, good.path);
    await this.retire(id, () => undefined);
  }

  /** Ends the incident. Its good state gets the role that `change` returns, or else is deleted. */
  private async retire(id: string, change: (role: FormerGoodState) => FormerGoodState | undefined): Promise<void> {
    const retired = (each: Snapshot): Snapshot[] => {
      const { role: old } = each;
      if (!old || !("incident" in old) || old.incident !== id) return [each];
      const { finding } = old;
      const closed = finding && ({ is: "former good state", incident: id, alarmMs: finding.timeMs, finding } as const);
      const former = old.is === "former good state" ? old : closed && { ...closed, outcome: "unsettled" as const };
      const role = former && change(former);
      if (!role) return [];
      return role === old ? [each] : [{ ...each, role, expireMs: each.expireMs ?? Date.now() + CLOSED_MS }];
    };
    await orFromReserve(() =>
      this.history.snapshotting.revise(
        (catalog) => catalog.keptBy(id),
        (all) => all.flatMap(retired),
      ),
    );
    await this.end(id);
  }
}

const UNNAMED = { incarnation: "", subject: "", operation: "", revision: 0, traceId: "" };

/** The incidents of the open alarms of exactly that tree, oldest first. */
const alarmsOf = (all: readonly Snapshot[], tree: string): string[] =>
  openAlarmsIn(all).flatMap(({ good, incident }) => (good.path === tree ? incident : []));
