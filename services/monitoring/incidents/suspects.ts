/**
 * An alarm reports mass deletion or damage in a tree. The snapshots that hold a content which it counts as ruined are
 * its "suspects". Their ids are stored in a file, so that the mark outlasts the alarm.
 *
 * The file's name is `suspects.<incident>.<first id>-<last id>.<digest>`. If the contents do not match the digest, the
 * range of snapshot ids in the name serves as a fallback.
 */
import { hash } from "node:crypto";
import { z } from "zod";

export const SUSPECTS_NAME = /^suspects\.([0-9A-Z]{26})\.(\d+)-(\d+)\.([0-9a-f]{16})$/;

/** The snapshots, by id, that may hold the damage of the alarm `incident` in `tree`. */
const Suspects = z.object({ incident: z.string(), tree: z.string(), snapshots: z.array(z.number()) });
export type Suspects = z.infer<typeof Suspects> & { readonly isDamaged?: boolean };

const digestOf = (text: string): string => hash("sha256", text).slice(0, 16);

export function encodeSuspects(suspects: Suspects): { name: string; text: string } {
  const text = JSON.stringify(suspects);
  const ids = suspects.snapshots.toSorted((left, right) => left - right);
  const range = `${ids[0]}-${ids.at(-1)}`;
  return { name: `suspects.${suspects.incident}.${range}.${digestOf(text)}`, text };
}

/**
 * Decodes the file. If it is damaged, all `snapshots` in the id range of its name are suspects, whatever their tree.
 */
export function decodeSuspects(name: string, text: string, snapshots: readonly { id: number }[]): Suspects {
  const [, incident = "", first, last, digest] = SUSPECTS_NAME.exec(name) ?? [];
  if (digestOf(text) === digest) return Suspects.parse(JSON.parse(text));
  const inRange = snapshots.flatMap(({ id }) => (id >= Number(first) && id <= Number(last) ? id : []));
  return { incident, tree: "", snapshots: inRange, isDamaged: true };
}
