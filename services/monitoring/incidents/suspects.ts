/**
 * The name of the file that lists the suspect snapshots of a closed alarm. It contains a digest, to detect corruption,
 * and the range of snapshot ids, to fall back on.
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
  const range = `${Math.min(...suspects.snapshots)}-${Math.max(...suspects.snapshots)}`;
  return { name: `suspects.${suspects.incident}.${range}.${digestOf(text)}`, text };
}

/** A damaged file marks all `snapshots` in its range, whatever their tree. */
export function decodeSuspects(name: string, text: string, snapshots: readonly { id: number }[]): Suspects {
  const [, incident = "", first, last, digest] = SUSPECTS_NAME.exec(name) ?? [];
  if (digestOf(text) === digest) return Suspects.parse(JSON.parse(text));
  const inRange = snapshots.flatMap(({ id }) => (id >= Number(first) && id <= Number(last) ? id : []));
  return { incident, tree: "", snapshots: inRange, isDamaged: true };
}
