/** Finds out how far each journal is packed, when no manifest tells. */

import type { Manifest, PackedJournal } from "../../history/manifest/manifest.js";
import { type IncarnationId, partsOf } from "../../model/operation.js";
import { JOURNAL_START, type Mark } from "../../storage/journal/position.js";
import type { JournalEntry, JournalSurvey } from "./journal-survey.js";
import type { PackSurvey } from "./pack-survey.js";
import { overlaps } from "./ranges.js";

/**
 * A mark lies behind the last record that a pack has, or compaction would pack that twice (H2). It lies no further, so
 * that compaction decides on all others itself, and keeps what is left of damaged ones.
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
    // Retention may have removed the last receipts. Their revisions are still covered.
    for (const entry of entries.filter(({ next }) => next.sequence > sequence)) {
      if (!isAborted(entry) && !isCovered(entry)) break;
      if (!isAborted(entry)) sequence = entry.next.sequence;
    }
    const behind = entries.filter(({ next }) => next.sequence <= sequence);
    const aborts = behind.flatMap(({ aborts }) =>
      aborts && partsOf(aborts).incarnation !== incarnation ? aborts : [],
    );
    const foreignAborts = [...new Set([...(before?.foreignAborts ?? []), ...aborts])];
    // The sweep would remove the objects of a journal that is over, and this one may be lost and not packed.
    const isOver = before?.isOver === true || !(survey.journals.has(incarnation) || withObjects.has(incarnation));
    journals[incarnation] = { at: positionOf(entries, sequence, before?.at), isOver, foreignAborts };
  }
  return journals;
}

/** Where reading goes on after record `sequence`. */
function positionOf(entries: readonly JournalEntry[], sequence: number, older: Mark | undefined): Mark {
  const [first] = entries;
  // Segments go only when they are packed. Each begins with a record of its own, so the first that is left tells.
  if (first && first.next.sequence > sequence && first.next.segment > (older?.segment ?? 1) && sequence > 0)
    return { sequence: first.next.sequence - 1, segment: first.next.segment, offset: 0 };
  if (older?.sequence === sequence) return older;
  return { ...(entries.findLast(({ next }) => next.sequence <= sequence)?.next ?? JOURNAL_START), sequence };
}
