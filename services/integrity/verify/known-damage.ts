import { ulid } from "ulid";
import { ArgumentInvalidError } from "../../errors/index.js";
import { isWithin } from "../../model/paths/path.js";
import type { Incident } from "../../monitoring/incidents/incident.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import type { Finding } from "./finding.js";

/** How many damages of one verification get an incident each. The others share one, which concerns every path. */
const INCIDENTS_MAX = 20;
const MORE = "more";
/** The name in findings that end a verification early. */
const WHOLE_HISTORY = "history";

export type DamageIncidents = Pick<Incidents, "report" | "all" | "keep" | "end" | "remove">;

/** Whether an incident is about stored data. A condition, such as a missing format file, has a check of its own. */
const isOfDamage = ({ kind, condition }: Incident): boolean => kind === "CORRUPTION" && !condition;
export const isOpenDamage = (incident: Incident): boolean =>
  isOfDamage(incident) && incident.resolveTimeMs === undefined;

const allOf = async (incidents: Pick<Incidents, "all">): Promise<Incident[]> =>
  (await incidents.all()).map(({ incident }) => incident);

const openDamageOf = async (incidents: Pick<Incidents, "all">): Promise<Incident[]> =>
  (await allOf(incidents)).filter(isOpenDamage);

/**
 * Closes an incident of damage, so that verifications no longer count that damage. It changes nothing else, so what
 * turns up later is still taken. `kept` is the length of the manifest's `keptForRepair`. Undefined for another id.
 */
export async function acceptLoss(incidents: DamageIncidents, id: string, kept: number) {
  const find = async () => (await allOf(incidents)).find((each) => each.id === id && isOfDamage(each));
  const incident = await find();
  if (!incident || !isOpenDamage(incident)) return incident && { incident, wasOpen: false };
  if (incident.damage === WHOLE_HISTORY) {
    const problem = "names damage that hides how much is lost. Do what the incident says, and verify again";
    throw new ArgumentInvalidError({ field: "incident_id", problem });
  }
  const wasOpen = await incidents.end(id, kept);
  return { incident: (await find()) ?? incident, wasOpen };
}

export const isRevisionAccepted = async (incidents: Pick<Incidents, "all">, path: string, revision: number) =>
  (await allOf(incidents)).some(
    (each) => each.acceptedAtKept !== undefined && each.path === path && each.revision === revision,
  );

/** Damage without a path, such as a missing pack, may concern any tree. */
export const concerns = ({ path }: Incident, tree: string): boolean => path === "" || isWithin(path, tree);

/** A path has one incident for all its damage, whether a read or a verification has met it. */
const keyOf = ({ path, damage = "" }: Pick<Incident, "path" | "damage">): string =>
  path ? `path ${path}` : `store ${damage}`;

/**
 * Keeps the incidents in step with one verification. Damage that is left has one open incident, however often it is
 * found. That incident ends when a verification has covered its place and no longer finds it.
 *
 * A person may close it earlier, and so accept the loss. That covers the same damage, and the sequels of all damage up
 * to then, such as the contents that a rewritten pack lacks. Any other damage opens a new incident.
 */
export class KnownDamage {
  /** The keys of the damage that this verification has left. */
  private readonly left = new Set<string>();
  private hasUnplaced = false;
  /** Only these may end. Damage that a read meets during the verification may lie in a part that is already done. */
  private before: readonly Incident[] = [];

  private accepted: readonly Incident[] = [];
  /** Those of `accepted` that have covered a finding. */
  private readonly needed = new Set<Incident>();

  constructor(
    private readonly incidents: DamageIncidents,
    /** The length of the manifest's `keptForRepair`. */
    private readonly kept: () => number,
  ) {}

  async begin(): Promise<void> {
    const all = await allOf(this.incidents);
    this.before = all.filter(isOpenDamage);
    this.accepted = all.filter(({ acceptedAtKept }) => acceptedAtKept !== undefined);
  }

  /** Whether a person has accepted the loss that `finding` reports. */
  isAccepted({ problem, path = "", revision = 0, storeName = "", repaired, isWaiting, isSequel }: Finding): boolean {
    const key = keyOf({ path, damage: storeName });
    if (problem === "LIVE_DIFFERS" || repaired || isWaiting) return false;
    const covering = this.accepted.filter((each) => {
      const isSamePath = path !== "" && each.path === path && each.revision === revision;
      if (isSequel) return isSamePath || each.acceptedAtKept === this.kept();
      return each.path === "" ? storeName !== "" && each.damage === storeName : isSamePath;
    });
    for (const each of covering) this.needed.add(each);
    // An incident that is open for a sequel stays so, until a person closes that one, too.
    const isOpen = this.before.some((each) => keyOf(each) === key);
    return covering.length > 0 && !isOpen;
  }

  /** Reports a finding. Repaired damage is reported too, because the disk that caused it may fail again. */
  async add({ problem, path = "", revision = 0, storeName, message: what, repaired, isWaiting }: Finding) {
    const message = `${path && `${path}: `}${what} \`safefile verify\` lists all findings.`;
    // These incidents are over at once, and those with the same key are recorded once a minute.
    if (problem === "LIVE_DIFFERS")
      return this.incidents.report({ kind: "EXTERNAL_CHANGE", path, revision, message }, `verify ${problem}`);
    if (repaired || isWaiting)
      return this.incidents.report({ kind: "CORRUPTION", path, revision, message }, `verify ${storeName ?? path}`);
    // The incident of a damaged file of the store stands for the contents in it.
    if (storeName && this.left.has(keyOf({ path: "", damage: storeName }))) return;
    if (this.left.size < INCIDENTS_MAX) return await this.keep({ path, revision, message, damage: storeName ?? "" });
    const more = "The store has more damage than the other incidents name. `safefile verify` lists all findings.";
    await this.keep({ path: "", revision: 0, message: more, damage: MORE });
  }

  /** Ends the incidents in `tree` whose damage is gone. Call it only after a verification of all of `tree`. */
  async settle(tree: string): Promise<void> {
    // Damage without a path may hide that of any path, or may have ended the verification early.
    if (this.hasUnplaced) return;
    // Damage that was gone and comes again is a new loss. What only a read has met, a verification may never report.
    for (const incident of this.accepted)
      if (tree === "" && incident.damage !== undefined && !this.needed.has(incident))
        await this.incidents.remove(incident.id);
    for (const incident of this.before)
      if (isWithin(incident.path, tree) && !this.left.has(keyOf(incident))) await this.incidents.end(incident.id);
  }

  private async keep(found: Pick<Incident, "path" | "revision" | "message" | "damage">): Promise<void> {
    const key = keyOf(found);
    if (this.left.has(key)) return;
    this.left.add(key);
    this.hasUnplaced ||= found.path === "";
    // Read the incidents again, because another replica may verify at the same time.
    if ((await openDamageOf(this.incidents)).some((each) => keyOf(each) === key)) return;
    await this.incidents.keep(ulid(), { kind: "CORRUPTION", ...found });
  }
}
