/** Reconstructs each journal's mark, the position up to which it is compacted, after the manifest was lost. */

import type { Manifest, PackedJournal } from "../../history/manifest/manifest.js";
import { type IncarnationId, partsOf } from "../../model/operation.js";
import { JOURNAL_START, type Mark } from "../../storage/journal/position.js";
import type { JournalEntry, JournalSurvey } from "./journal-survey.js";
import type { PackSurvey } from "./pack-survey.js";
import { overlaps } from "./ranges.js";

/**
 * Each mark is placed right after the last record that a pack contains. With an earlier mark, compaction would pack
 * that record twice (H2). With a later one, it would skip records that it must still decide on, or salvage if damaged.
 */
export function marksOf(
  packs: PackSurvey,
  survey: JournalSurvey,
  older: Manifest["journals"],
  withObjects: ReadonlySet<string>,
): Manifest["journals"] {
  const journals: Record<string, PackedJournal> = {};
  const packedUpTo = new Map<string, number>();
  for (const [incarnation, { record }] of packs.listed.flatMap(({ spans }) => Object.entries(spans)))
    packedUpTo.set(incarnation, Math.max(record, packedUpTo.get(incarnation) ?? 0));
  const isCovered = ({ changes }: JournalEntry): boolean =>
    changes.some(({ path, revision }) => overlaps({ first: revision, last: revision }, packs.rangesOf(path)));
  const isAborted = ({ changes }: JournalEntry): boolean =>
    changes.every(({ operation }) => survey.aborted.has(operation));
  const names = new Set([...packedUpTo.keys(), ...Object.keys(older), ...survey.journals.keys()]);
  for (const incarnation of names as Set<IncarnationId>) {
    const { entries = [] } = survey.journals.get(incarnation) ?? {};
    const before = older[incarnation];
    let sequence = Math.max(packedUpTo.get(incarnation) ?? 0, before?.at.sequence ?? 0);
    // Retention may have removed the receipts of the last packed records. Recognize those by their revision numbers.
    for (const entry of entries.filter(({ next }) => next.sequence > sequence)) {
      if (!isAborted(entry) && !isCovered(entry)) break;
      if (!isAborted(entry)) sequence = entry.next.sequence;
    }
    const behind = entries.filter(({ next }) => next.sequence <= sequence);
    const aborts = behind.flatMap(({ aborts }) =>
      aborts && partsOf(aborts).incarnation !== incarnation ? aborts : [],
    );
    const foreignAborts = [...new Set([...(before?.foreignAborts ?? []), ...aborts])];
    // A missing journal may be lost rather than packed. If it has objects, `isOver` would get them garbage-collected.
    const isOver = before?.isOver === true || !(survey.journals.has(incarnation) || withObjects.has(incarnation));
    journals[incarnation] = { at: positionOf(entries, sequence, before?.at), isOver, foreignAborts };
  }
  return journals;
}

/** Where reading goes on after record `sequence`. */
function positionOf(entries: readonly JournalEntry[], sequence: number, older: Mark | undefined): Mark {
  const [first] = entries;
  // Segments are deleted only once packed, and start at a record boundary. So resume at the first remaining one.
  if (first && first.next.sequence > sequence && first.next.segment > (older?.segment ?? 1) && sequence > 0)
    return { sequence: first.next.sequence - 1, segment: first.next.segment, offset: 0 };
  if (older?.sequence === sequence) return older;
  return { ...(entries.findLast(({ next }) => next.sequence <= sequence)?.next ?? JOURNAL_START), sequence };
}
