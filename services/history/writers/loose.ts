/**
 * A loose content is one that a pack has left in its object, because the volume had no space for a copy (I20).
 * Retention removes it like any other, and a later run packs those that stay.
 */

import type { Content } from "../../model/content.js";
import type { OperationRecord } from "../../model/record.js";
import { allows } from "../../old-formats/capabilities.js";
import { ownerOf } from "../../storage/objects/store.js";
import type { HistoryDependencies } from "../dependencies.js";
import { type Manifest, packsOf } from "../manifest/manifest.js";
import type { PackedBody, PackedChange } from "../packs/pack.js";
import { externalOf } from "../packs/packed-change.js";

export const objectOf = (body: PackedBody): string | undefined => (Array.isArray(body) ? body[0]?.object : undefined);

export const objectsOf = ({ body, externalBody }: PackedChange): string[] =>
  [body, externalBody].flatMap((each) => objectOf(each) ?? []);

/** Whether a record of a journal has contents in objects. */
export const hasObjects = ({ changes }: OperationRecord): boolean =>
  changes.some((change) =>
    [change.content, externalOf(change)].some((content) => content && !("inline" in content.body)),
  );

/** The object in which a content of a journal's record can stay; undefined if it has to be copied. */
export async function objectToLeave(
  { store }: HistoryDependencies,
  manifest: Manifest,
  { operation }: OperationRecord,
  content: Content,
): Promise<string | undefined> {
  const { body } = content;
  if (!allows(manifest, "looseContents") || !("object" in body) || body.packed || content.sizeBytes === 0)
    return undefined;
  return ownerOf(body.object)?.operation === operation && (await store.holds(content)) ? body.object : undefined;
}

/** Whether a pack of `manifest` refers to `object`. Reads the pack itself, so it also works with a rebuilt manifest. */
export async function isLoose({ archive }: HistoryDependencies, manifest: Manifest, object: string): Promise<boolean> {
  const owner = ownerOf(object);
  if (!owner || !allows(manifest, "looseContents")) return false;
  const packs = packsOf(manifest, owner.operation);
  try {
    const change = (await archive.receipt(manifest, owner.operation))?.changes[owner.part];
    for (const pack of change ? packs : []) {
      const found = change && (await archive.packs.find(pack, change.path, { revision: change.revision }));
      if (found && objectsOf(found).includes(object)) return true;
    }
    return false;
  } catch {
    // The pack cannot be read, or has just been replaced. The next sweep asks again.
    return packs.some(({ looseBytes }) => looseBytes);
  }
}
