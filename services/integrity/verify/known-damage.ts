import { ulid } from "ulid";
import { isWithin } from "../../model/paths/path.js";
import type { Incident } from "../../monitoring/incidents/incident.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import type { Finding } from "./finding.js";

/** How many damages of one verification get an incident each. The others share one, which concerns every path. */
const INCIDENTS_MAX = 20;
const MORE = "more";

export type DamageIncidents = Pick<Incidents, "report" | "all" | "keep" | "end">;

/** The open incidents about stored data. A condition, such as a missing format file, has a check of its own. */
export async function openDamageOf(incidents: Pick<Incidents, "all">): Promise<Incident[]> {
  return (await incidents.all())
    .map(({ incident }) => incident)
    .filter(({ kind, condition, resolveTimeMs }) => kind === "CORRUPTION" && !condition && resolveTimeMs === undefined);
}

/** Damage without a path, such as a missing pack, may concern any tree. */
export const concerns = ({ path }: Incident, tree: string): boolean => path === "" || isWithin(path, tree);

/** A path has one incident for all its damage, whether a read or a verification has met it. */
const keyOf = ({ path, damage = "" }: Pick<Incident, "path" | "damage">): string =>
  path ? `path ${path}` : `store ${damage}`;

/**
 * Keeps the incidents in step with one verification. Damage that is left has one open incident, however often it is
 * found. That incident ends when a verification has covered its place and no longer finds it.
 */
export class KnownDamage {
  /** The keys of the damage that this verification has left. */
  private readonly left = new Set<string>();
  private hasUnplaced = false;
  /** Only these may end. Damage that a read meets during the verification may lie in a part that is already done. */
  private before: readonly Incident[] = [];

  constructor(private readonly incidents: DamageIncidents) {}

  async begin(): Promise<void> {
    this.before = await openDamageOf(this.incidents);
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
