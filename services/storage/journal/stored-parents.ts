/**
 * The rights of the directories above a path, as each change stores them. They hold no name, and go wherever their
 * revision goes: into packs and the mirror, and away with retention or a purge.
 */

import { type ParentRun, ParentRunSchema, ParentsSchema } from "../../gen/safefile/storage/v1/storage_pb.js";
import { hasEntries } from "../../model/attributes/acl.js";
import type { DirectoryAccess } from "../../model/attributes/directory-access.js";
import { recordsAllOf, sameDirectoryRights } from "../../model/attributes/file-metadata.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import type { PathChange } from "../../model/record.js";
import { toWire } from "../../model/wire.js";
import { WireFields } from "../../model/wire-fields.js";
import { encodeRights } from "./record.js";
import { decodeRights } from "./record-decoder.js";

/** The most bytes for one change. Only large ACLs on many levels reach that. */
export const PARENTS_BYTES_MAX = 64 * 1024;
const NO_BYTES = new Uint8Array();

const isSame = (one: DirectoryAccess, other: DirectoryAccess): boolean =>
  one.mode === other.mode && sameDirectoryRights(one.rights, other.rights) && recordsAllOf(one.rights, other.rights);

const runOf = ({ mode, rights }: DirectoryAccess): ParentRun => ({
  $typeName: "safefile.storage.v1.ParentRun",
  count: 1,
  mode,
  rights: encodeRights({
    ...rights,
    xattrs: undefined,
    acl: hasEntries(rights.acl) ? rights.acl : NO_BYTES,
    defaultAcl: hasEntries(rights.defaultAcl) ? rights.defaultAcl : NO_BYTES,
  }),
});

/** Encodes `parents`, which are ordered from the top down, up to the first that is unknown or does not fit. */
export function encodeParents(
  parents: readonly (DirectoryAccess | undefined)[],
  bytesMax = PARENTS_BYTES_MAX,
): Uint8Array | undefined {
  const runs: ParentRun[] = [];
  for (const [at, each] of parents.entries()) {
    if (!each) break;
    if (at > 0 && isSame(each, parents[at - 1]!)) runs.at(-1)!.count += 1;
    else runs.push(runOf(each));
  }
  for (; runs.length > 0; runs.pop()) {
    const bytes = toWire(ParentsSchema, { $typeName: "safefile.storage.v1.Parents", runs });
    if (bytes.length <= bytesMax) return new Uint8Array(bytes);
  }
  return undefined;
}

export function decodeParents(bytes: Uint8Array): DirectoryAccess[] {
  const { count, mode, rights } = ParentRunSchema.field;
  return new WireFields(Buffer.from(bytes)).messages(ParentsSchema.field.runs).flatMap((run) =>
    Array<DirectoryAccess>(run.number(count)).fill({
      mode: run.number(mode),
      rights: decodeRights(run.message(rights)!),
    }),
  );
}

/** The directories above the path of `change` whose rights it has recorded. */
export function parentsIn({ path, parents }: Pick<PathChange, "path" | "parents">): [FilePath, DirectoryAccess][] {
  const above = parents ? ancestorsOf(path).reverse() : [];
  return parents ? decodeParents(parents).map((access, at) => [above[at] as FilePath, access]) : [];
}
