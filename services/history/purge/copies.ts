/** The packed revisions that have the content of a purged one, or were made of it. */
import { keyOf, type RevisionId } from "../../model/loan.js";
import type { FilePath } from "../../model/path.js";
import { contentAt } from "../../model/record.js";
import { giveWay } from "../../scheduler/waits.js";
import type { PackedPath } from "../packs/pack.js";
import { changeIn } from "../packs/packed-change.js";
import { sieveOf } from "../packs/stored-path.js";
import { asKey } from "../packs/table.js";
import type { Archive } from "../store/archive.js";
import type { Named } from "./selection.js";

/** Each pass reads the records of all packs. What lies further away is found by the purge of those on the way. */
const PASSES_MAX = 4;

export interface Copies {
  readonly same: readonly RevisionId[];
  /** Made of the content by appends and patches, and the copies of those. Only a large one borrows, so loans miss some. */
  readonly derived: readonly RevisionId[];
  /** Whether a pack that may have more is damaged. */
  readonly isDoubtful: boolean;
}

interface Seen extends RevisionId {
  readonly digest: string | undefined;
  readonly isEdit: boolean;
}

/** `named` need not be in the packs any more. It reads the whole store, so its task gives way meanwhile. */
export async function copiesOf(
  archive: Archive,
  named: readonly Omit<Named, "reason">[],
  containing: readonly Named[] = [],
): Promise<Copies> {
  const holders = new Map<string, Seen>();
  for (const { operation, path, revision, digest } of named)
    if (digest) holders.set(keyOf({ path, revision }), { operation, path, revision, digest, isEdit: false });
  // A pass replaces those that the packs still have.
  const given = new Set(holders.values());
  const own = new Set([...given].map(({ digest }) => digest));
  for (const each of containing) holders.set(keyOf(each), { ...each, isEdit: false });
  let isDoubtful = false;
  const onDamage = (): void => {
    isDoubtful = true;
  };
  for (let [pass, searched] = [0, 0]; pass < PASSES_MAX; pass++) {
    const digests = new Set([...holders.values()].flatMap(({ digest }) => digest ?? []));
    const byPath = Map.groupBy(holders.values(), ({ path }) => path);
    if (digests.size + byPath.size === searched) break;
    searched = digests.size + byPath.size;
    const sieve = sieveOf(byPath.keys(), digests);
    for await (const stored of archive.storedPaths(onDamage)) {
      await giveWay();
      for (const seen of stored.mayMatch(sieve) ? revisionsIn(stored.decode()) : []) {
        if (seen.digest && digests.has(seen.digest)) holders.set(keyOf(seen), seen);
        byPath.get(seen.path)?.push(seen);
      }
    }
    addEdits(byPath, holders);
  }
  const found = [...holders.values()].filter((each) => !given.has(each));
  const { same = [], derived = [] } = Object.groupBy(found, ({ digest }) => (own.has(digest) ? "same" : "derived"));
  return { same, derived, isDoubtful };
}

/** Adds the edits that follow a holder, also across revisions that retention has removed. */
function addEdits(byPath: ReadonlyMap<FilePath, Seen[]>, holders: Map<string, Seen>): void {
  for (const revisions of byPath.values()) {
    let holds = false;
    for (const each of revisions.sort((left, right) => left.revision - right.revision)) {
      if (holds && each.isEdit && each.digest && !holders.has(keyOf(each))) holders.set(keyOf(each), each);
      holds = holders.has(keyOf(each));
    }
  }
}

function* revisionsIn({ changes }: PackedPath): Generator<Seen> {
  for (const { record } of changes) {
    const change = changeIn({ record });
    const { path, kind, external } = change;
    for (const revision of external ? [change.revision - 1, change.revision] : [change.revision]) {
      const content = contentAt(change, revision);
      const isEdit = revision === change.revision && (kind === "APPEND" || kind === "PATCH" || kind === "ATTRIBUTES");
      const digest = content?.sizeBytes ? asKey(content.sha256) : undefined;
      yield { operation: record.operation, path, revision, digest, isEdit };
    }
  }
}
