/** Reconstructs each journal's mark, the position up to which it is compacted, after the manifest was lost. */

import type { Manifest, PackedJournal } from "../../history/manifest/manifest.js";
import { type IncarnationId, partsOf } from "../../model/operation.js";
import { JOURNAL_START, type Mark } from "../../storage/journal/position.js";
import type { JournalEntry, JournalSurvey } from "./journal-survey.js";
import type { PackSurvey } from "./pack-survey.js";
import { overlaps } from "./ranges.js";

/**
 * Places each mark right after the last journal record that a pack contains. With an earlier mark, compaction would
 * pack that record twice (H2). With a later mark, compaction would skip records that it has not processed.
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
    // So far, `sequence` comes from the older manifest and from the packs' receipts (one summary per packed operation).
    // It may be too low, because retention removes receipts. So advance it past the records whose revisions the packs
    // cover.
    for (const entry of entries.filter(({ next }) => next.sequence > sequence)) {
      if (!isAborted(entry) && !isCovered(entry)) break;
      if (!isAborted(entry)) sequence = entry.next.sequence;
    }
    const behind = entries.filter(({ next }) => next.sequence <= sequence);
    const aborts = behind.flatMap(({ aborts }) =>
      aborts && partsOf(aborts).incarnation !== incarnation ? aborts : [],
    );
    const foreignAborts = [...new Set([...(before?.foreignAborts ?? []), ...aborts])];
    // `isOver` declares a journal fully packed, which lets garbage collection delete its object files. A missing
    // journal may be lost rather than packed, so do not set `isOver` while objects of that journal remain.
    const isOver = before?.isOver === true || !(survey.journals.has(incarnation) || withObjects.has(incarnation));
    journals[incarnation] = { at: positionOf(entries, sequence, before?.at), isOver, foreignAborts };
  }
  return journals;
}

/** Returns the journal position at which the record after `sequence` begins. */
function positionOf(entries: readonly JournalEntry[], sequence: number, older: Mark | undefined): Mark {
  const [first] = entries;
  // If the record `sequence` is in no remaining segment (journal file), its segment was deleted after compaction.
  // Resume at the start of the first remaining segment, which is valid because records never span segments.
  if (first && first.next.sequence > sequence && first.next.segment > (older?.segment ?? 1) && sequence > 0)
    return { sequence: first.next.sequence - 1, segment: first.next.segment, offset: 0 };
  if (older?.sequence === sequence) return older;
  return { ...(entries.findLast(({ next }) => next.sequence <= sequence)?.next ?? JOURNAL_START), sequence };
}
