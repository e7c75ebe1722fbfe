import { hash } from "node:crypto";
import { byText } from "../../model/async/event-loop.js";
import type { CapturedTree } from "../../model/captured-state.js";
import type { Snapshot } from "../../model/snapshot.js";
import { merged, withoutRemoved } from "./entries.js";
import { KEYS } from "./keys.js";
import { StoredCaptures, StoredSnapshot } from "./records.js";
import { type CatalogState, EMPTY_CATALOG, type Totals } from "./state.js";

type Sign = 1 | -1;

/** A record has this in the place of its excludes, which many records share. Empty for none. */
const digestOfList = (text: string): string => (text === "[]" ? "" : hash("sha256", text, "base64url").slice(0, 22));

/** What a snapshot counts for its maker. The paths that purges have taken out of it are not the maker's doing. */
const ownedBytesOf = (snapshot: Snapshot): number =>
  Buffer.byteLength(JSON.stringify({ ...snapshot, exclude: undefined, erased: undefined }));

/**
 * Turns changes of records into changes of entries, so that all keys of a record, the counters and the totals always
 * change together. To replace a record, remove it as it was read, and then add it.
 */
export class CatalogEdit {
  private readonly entries = new Map<string, string | null>();
  /** By key: how much a counter changes. */
  private readonly steps = new Map<string, number>();
  /** By digest. */
  private readonly lists = new Map<string, string>();
  /** By the key of its counter: a list that snapshots of an identity have. */
  private readonly ownedLists = new Map<string, { readonly identity: string; readonly digest: string }>();
  private readonly totals: Totals;
  private lastId: number;
  private digest: bigint;

  constructor(private readonly state: CatalogState) {
    this.totals = { ...state.totals };
    this.lastId = state.lastId;
    this.digest = BigInt(`0x${state.digest}`);
  }

  snapshot(record: Snapshot, sign: Sign): void {
    const snapshot = StoredSnapshot.parse(record);
    const { id, name, path, expireMs, role, erased, identity } = snapshot;
    const digest = this.list(snapshot.exclude, sign);
    const text = JSON.stringify({ ...snapshot, exclude: digest });
    this.put(KEYS.id(id), text, sign);
    this.put(KEYS.snapshot(path, id), text, sign);
    this.put(KEYS.name(name), String(id), sign);
    if (expireMs !== undefined) this.put(KEYS.expiry(expireMs, id), String(id), sign);
    if (erased) this.put(KEYS.erased(erased.timeMs, id), JSON.stringify(erased.digests), sign);
    if (role && "incident" in role) {
      const isUnsettled = role.is === "good state" || role.outcome === "unsettled";
      this.put(KEYS.alarm(role.incident, id), JSON.stringify([id, path, isUnsettled]), sign);
    }
    this.mix(text);
    this.lastId = Math.max(this.lastId, id);
    this.totals.snapshots += sign;
    if (sign < 0) this.totals.removals += 1;
    if (role) return;
    const sizeBytes = sign * ownedBytesOf(snapshot);
    this.step(KEYS.owned(identity), sign);
    this.step(KEYS.ownedBytes(identity), sizeBytes);
    this.totals.owned += sign;
    this.totals.ownedBytes += sizeBytes;
    if (digest === "") return;
    this.step(KEYS.ownedUses(digest, identity), sign);
    this.ownedLists.set(KEYS.ownedUses(digest, identity), { identity, digest });
  }

  captures(record: CapturedTree, sign: Sign): void {
    const tree = StoredCaptures.parse(record);
    const stored = { ...tree, exclude: this.list(tree.exclude, sign) };
    this.put(KEYS.captures(tree.path, stored.exclude), JSON.stringify(stored), sign);
    // Even a capture that finds no change advances `lastMs`, and each new digest causes an upload to the mirror.
    this.mix(JSON.stringify(stored, (field, value) => (field === "lastMs" ? 0 : value)));
    this.totals.trees += sign;
  }

  /** The keys of the counters whose present values `result` needs. */
  get counters(): string[] {
    return [...this.steps.keys()];
  }

  result(counts: ReadonlyMap<string, number>): CatalogState {
    const { state, lastId } = this;
    const [entries, totals] = [new Map(this.entries), { ...this.totals }];
    const steps = new Map(this.steps);
    const afterOf = (key: string): number => (counts.get(key) ?? 0) + steps.get(key)!;
    /** 1 if the counter leaves 0, and -1 if it comes down to 0. */
    const turnOf = (key: string): number => Math.sign(afterOf(key)) - Math.sign(counts.get(key) ?? 0);
    for (const [digest, text] of this.lists) {
      const turn = turnOf(KEYS.listUses(digest));
      if (turn !== 0) entries.set(KEYS.list(digest), turn > 0 ? text : null);
    }
    for (const [key, { identity, digest }] of this.ownedLists) {
      const sizeBytes = turnOf(key) * Buffer.byteLength(this.lists.get(digest)!);
      steps.set(KEYS.ownedBytes(identity), steps.get(KEYS.ownedBytes(identity))! + sizeBytes);
      totals.ownedBytes += sizeBytes;
    }
    for (const [key, step] of steps) if (step !== 0) entries.set(key, afterOf(key) > 0 ? String(afterOf(key)) : null);
    const recent = merged(
      state.recent,
      [...entries].sort(([left], [right]) => byText(left, right)),
    );
    const { tables } = state;
    const digest = this.digest.toString(16);
    return { tables, recent: tables.length > 0 ? recent : withoutRemoved(recent), totals, lastId, digest };
  }

  private put(key: string, text: string, sign: Sign): void {
    this.entries.set(key, sign > 0 ? text : null);
  }

  private step(key: string, step: number): void {
    this.steps.set(key, (this.steps.get(key) ?? 0) + step);
  }

  private list(exclude: readonly string[], sign: Sign): string {
    const text = JSON.stringify(exclude);
    const digest = digestOfList(text);
    if (digest === "") return digest;
    this.lists.set(digest, text);
    this.step(KEYS.listUses(digest), sign);
    return digest;
  }

  private mix(text: string): void {
    this.digest ^= BigInt(`0x${hash("sha256", text).slice(0, 32)}`);
  }
}

/** A catalog of these records, without tables. The next update of its manifest writes those. */
export function catalogFrom(snapshots: Iterable<Snapshot>, trees: Iterable<CapturedTree>, lastId = 0): CatalogState {
  const edit = new CatalogEdit({ ...EMPTY_CATALOG, lastId });
  for (const each of snapshots) edit.snapshot(each, 1);
  for (const each of trees) edit.captures(each, 1);
  return edit.result(new Map());
}
