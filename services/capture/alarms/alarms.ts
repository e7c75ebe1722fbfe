import { ulid } from "ulid";
import { ArgumentInvalidError } from "../../errors/index.js";
import type { History } from "../../history/history.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { newestState } from "../../history/snapshots/captured-states.js";
import { type CapturedState, capturedUntil } from "../../model/captured-state.js";
import { isWithin } from "../../model/path.js";
import { shellWord } from "../../model/shell-word.js";
import type { Finding, Snapshot } from "../../model/snapshot.js";
import type { Incident } from "../../monitoring/incidents/incident.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import { decodeSuspects, type Suspects } from "../../monitoring/incidents/suspects.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { orFromReserve } from "../../volume/spending.js";
import { precautionsOf } from "./precautions.js";

/**
 * Each alarm holds snapshots, and a build that rewrites much of a tree opens one each day. So of the open alarms of a
 * tree only these stay: no further damage pushes out the first, and alarms that nobody has closed hide no new one.
 */
const STAYING = { first: 3, last: 2 };
const CALM_MIN = 5;

/**
 * Opens and closes alarms. The manifest decides: an alarm is open while it has the snapshots of its good state. The
 * incident follows from those, so it also comes after a kill in between, and on a volume that was rebuilt from its mirror.
 */
export class Alarms {
  /** The open alarms whose incidents are on the volume. */
  private recorded = new Set<string>();

  constructor(
    private readonly history: Pick<History, "snapshotting" | "snapshots" | "captures" | "manifests">,
    private readonly incidents: Pick<Incidents, "ledger" | "keep" | "end" | "open" | "close">,
    /** Called at the replica that has recorded the incident. */
    private readonly onOpened: (incident: string, message: string) => void,
  ) {}

  /**
   * Whether an open alarm stands for what happens to the tree now. While its damage goes on, a second one would only offer
   * a more damaged state. After a calm capture, damage is another accident, and the work in between needs its own good state.
   */
  async covers(tree: string): Promise<boolean> {
    const newest = (await this.findingsOf(tree)).at(-1);
    if (!newest) return false;
    const seeing = (await this.history.captures()).filter(({ path }) => isWithin(tree, path));
    return !seeing.some(({ states }) => states.some((state) => isCalmAfter(newest, state)));
  }

  /** Oldest first. An open alarm above the tree stands for the losses since the others. */
  async precautionsToJudge(tree: string): Promise<Snapshot[]> {
    const sinceMs = (await this.findingsOf(tree)).at(-1)?.timeMs ?? 0;
    return precautionsOf(await this.history.snapshots(), tree).filter(({ timeMs }) => timeMs > sinceMs);
  }

  /** Of the open alarms that keep the tree, oldest first. */
  private async findingsOf(tree: string): Promise<Finding[]> {
    const findings: Finding[] = [];
    for (const each of await this.history.snapshots())
      if (each.role?.is === "good state" && each.role.finding && isWithin(tree, each.path))
        if (tree === each.path || !(await globsOf(each).excludesAllBelow(tree))) findings.push(each.role.finding);
    return findings;
  }

  /** Keeps all precautions of the tree from now on, and names `good` as the one to go back to. */
  async open(good: Snapshot, finding: Finding): Promise<void> {
    const incident = ulid();
    const change = (all: readonly Snapshot[]): readonly Snapshot[] => {
      // Another capture has judged the same damage.
      if (all.some(({ id, path, role }) => path === good.path && role?.is === "good state" && id >= good.id))
        return all;
      const kept = precautionsOf(all, good.path);
      // Somebody may have deleted it meanwhile.
      const named = kept.findLast(({ id }) => id <= good.id) ?? kept[0];
      return all.map((each) => {
        const role = { is: "good state", incident, ...(each === named && { finding }) } as const;
        return kept.includes(each) ? { ...each, expireMs: undefined, role } : each;
      });
    };
    // The damage may have filled the volume (I20).
    await orFromReserve(() => this.history.snapshotting.revise(change));
    await orFromReserve(() => this.look());
    for (const id of alarmsOf(await this.history.snapshots(), good.path).slice(STAYING.first, -STAYING.last))
      await this.close(id);
  }

  /** Records the incidents that are missing. */
  async look(): Promise<void> {
    const open = new Set<string>();
    const { manifest } = this.history.manifests.known;
    for (const snapshot of manifest.snapshots ?? []) {
      const { role } = snapshot;
      if (role?.is !== "good state" || !role.finding) continue;
      const notice = !this.recorded.has(role.incident) && noticeOf(manifest, snapshot, role.finding);
      if (notice && (await this.incidents.keep(role.incident, notice))) this.onOpened(role.incident, notice.message);
      open.add(role.incident);
    }
    this.recorded = open;
  }

  /** For each alarm, open or closed, the snapshots that may hold its damage. */
  async suspects(): Promise<Suspects[]> {
    // In this order, an alarm that is closed meanwhile is in at least one of the two.
    const all = await this.history.snapshots();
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

  /** Stores the marks of an open alarm, and removes those whose snapshots are all gone. */
  private async storeSuspects(id: string): Promise<void> {
    const { ledger } = this.incidents;
    const stored = await ledger.suspects();
    const all = await this.history.snapshots();
    const own = suspectsIn(all).find(({ incident }) => incident === id);
    if (own?.snapshots.length) await ledger.addSuspects(own);
    for (const [name, text] of stored) {
      const { snapshots } = decodeSuspects(name, text, all);
      if (!all.some((each) => snapshots.includes(each.id))) await ledger.removeSuspects(name);
    }
  }

  /** Lets the good state go. It can be repeated. */
  async close(id: string): Promise<{ incident: Incident; wasOpen: boolean }> {
    const find = async () => (await this.incidents.ledger.all()).find(({ incident }) => incident.id === id)?.incident;
    // An incident whose file is damaged is not listed, and its snapshots must not stay for ever.
    const isKept = ({ role }: Snapshot): boolean => role?.is === "good state" && role.incident === id;
    const kept = (await this.history.snapshots()).filter(isKept);
    const { manifest } = this.history.manifests.known;
    const [named] = kept.flatMap((each) =>
      each.role?.is === "good state" && each.role.finding ? noticeOf(manifest, each, each.role.finding) : [],
    );
    const incident = (await find()) ?? (named && { ...UNNAMED, ...named, id });
    if (incident?.kind !== "ALARM") {
      const problem = incident ? "names an incident that is no alarm, and ends by itself" : "names no incident";
      throw new ArgumentInvalidError({ field: "incident_id", problem });
    }
    // The earlier precautions of trees further down would raise the same alarm again.
    const goes = (each: Snapshot) =>
      isKept(each) ||
      (each.role?.is === "precaution" && isWithin(each.path, incident.path) && each.timeMs <= incident.createTimeMs);
    // The marks follow from the good state, so they are stored before it goes.
    await orFromReserve(() => this.storeSuspects(id));
    if (kept.length > 0)
      await orFromReserve(() => this.history.snapshotting.revise((all) => all.filter((each) => !goes(each))));
    await orFromReserve(() => this.incidents.end(id));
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
  all.flatMap(({ path, role }) => (path === tree && role?.is === "good state" && role.finding ? role.incident : []));

/** Whether a capture after the finding has found nothing, or a hundredth of the files lost at most. */
function isCalmAfter({ timeMs, files }: Finding, { endMs, lastMs, counts }: CapturedState): boolean {
  if (lastMs <= timeMs) return false;
  return lastMs > endMs || (counts !== undefined && counts.changed + counts.deleted <= Math.max(CALM_MIN, files / 100));
}

function noticeOf({ snapshots = [], captures }: Manifest, snapshot: Snapshot, { timeMs, ...finding }: Finding) {
  const { id, name, path } = snapshot;
  // The snapshot is made after the damage. Of other programs' work it has what the capture before it saw.
  const seenMs = newestState(capturedUntil(captures, snapshot.timeMs) ?? [], path)?.lastMs;
  const snapshotMs = Math.min(snapshot.timeMs, seenMs ?? snapshot.timeMs);
  const { files, deleted, rewritten, isGone } = finding;
  const word = shellWord(path.startsWith("-") ? `./${path}` : path || ".");
  const command = `safefile restore ${word} --tree --snapshot ${name} --delete-extra --keep-times`;
  const what = isGone
    ? `${path} is gone: another program has deleted or renamed it, with ${deleted} ${deleted === 1 ? "file" : "files"}.`
    : `Other programs have deleted ${deleted} and rewritten ${rewritten} of the ${files} files in ${path || "the volume"}.`;
  const isSecond = snapshots.some(
    (each) => each.id < id && each.role?.is === "good state" && each.role.finding && isWithin(path, each.path),
  );
  const earlier = isSecond ? " An earlier alarm is still open: unless its damage was undone, go back by that one." : "";
  const before = snapshots.filter((each) => each.id < id);
  const limit =
    alarmsOf(before, path).length < STAYING.first
      ? ""
      : ` While ${STAYING.first} earlier alarms of this tree are open, Safefile closes this one after ${STAYING.last} later ones.`;
  const message = `${what}${earlier}${limit} Its state before that is kept until this incident is closed. To go back, stop the cause and run \`${command}\`.`;
  const alarm = { ...finding, snapshot: name, snapshotMs, command };
  return { kind: "ALARM" as const, createTimeMs: timeMs, path, message, alarm };
}
