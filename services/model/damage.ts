/** The stored kinds of loss and evidence. `capture/verdicts` finds them. */

/**
 * How a file has lost its bytes, from the weakest sign of an accident to the surest. The array indexes are stored on
 * disk: do not reorder.
 *
 *     edited     its new content resembles the old one, or nothing shows that it does not
 *     deleted    no file has taken its place
 *     replaced   a text has lost most of its words, or a file of an unknown format begins differently
 *     emptied    it has no bytes left
 *     ruined     it has lost its type, has stopped compressing, or has another content under a new suffix
 */
export const LOSS_KINDS = ["edited", "deleted", "replaced", "emptied", "ruined"] as const;
export type LossKind = (typeof LOSS_KINDS)[number];

/** The signs that a change has destroyed a file. The array indexes are stored on disk: do not reorder. */
export const EVIDENCE_KINDS = ["TYPE_LOST", "INCOMPRESSIBLE", "NEW_SUFFIX", "EMPTIED"] as const;
export type EvidenceKind = (typeof EVIDENCE_KINDS)[number];

/** One sign of damage that an alarm reports, with the number of files that show it. It is stored as JSON. */
export interface Evidence {
  readonly kind: EvidenceKind | "DIRECTORY_LOST";
  readonly files: number;
  /** The deepest path at or above all these files. */
  readonly path: string;
  readonly example: string;
  readonly suffix: string;
}

export interface Damage {
  readonly kind: LossKind;
  readonly evidence: readonly EvidenceKind[];
}
