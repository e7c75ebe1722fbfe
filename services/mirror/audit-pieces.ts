/**
 * The audit trail is stored in append-only files called segments, but files in the mirror are immutable. So each byte
 * range that is appended to a segment is uploaded as a file of its own, called a "piece".
 */
import { AUDIT_DIRECTORY } from "../monitoring/audit/segment.js";
import type { MirrorSource } from "./stores/store.js";

const KEY = /^(audit\/[0-9A-Z]{26}r?\/\d{12,15}\.(\d{1,15})\.log)\.(\d+)-(\d+)$/;

/** The bytes of a segment from `from` up to `to`. */
export interface AuditPiece {
  readonly key: string;
  readonly from: number;
  readonly to: number;
}

export interface MirroredSegment {
  /** The segment's file name on the volume, relative to `.safefile/`. */
  readonly place: string;
  readonly firstMs: number;
  /** A subset of `pieces`, in order, that covers the longest contiguous prefix of the segment. They may overlap. */
  readonly cover: readonly AuditPiece[];
  /** The offset at which `cover` ends. */
  readonly sizeBytes: number;
  readonly pieces: readonly AuditPiece[];
}

export const pieceKey = (place: string, from: number, to: number): string => `${place}.${from}-${to}`;

/** Parses the mirror key of a piece. Returns undefined if `key` does not name a piece. */
export function parsePieceKey(key: string): (AuditPiece & { place: string; firstMs: number }) | undefined {
  const [, place, firstMs, from, to] = KEY.exec(key) ?? [];
  return place ? { key, place, firstMs: Number(firstMs), from: Number(from), to: Number(to) } : undefined;
}

/** Picks pieces that cover a contiguous prefix. `pieces` must be sorted by start offset, then longest first. */
export function coverOf(pieces: readonly AuditPiece[]): AuditPiece[] {
  const cover: AuditPiece[] = [];
  for (const piece of pieces) {
    const end = cover.at(-1)?.to ?? 0;
    if (piece.from <= end && piece.to > end) cover.push(piece);
  }
  return cover;
}

/**
 * Lists the segments in the mirror, sorted by audit chain (one per run of a replica), and oldest first within a chain.
 */
export async function mirroredSegments(store: MirrorSource, signal?: AbortSignal): Promise<MirroredSegment[]> {
  const found = [];
  for await (const { key } of store.list(AUDIT_DIRECTORY, signal)) {
    const piece = parsePieceKey(key);
    if (piece) found.push(piece);
  }
  found.sort((left, right) => left.from - right.from || right.to - left.to);
  const segments = [...Map.groupBy(found, ({ place }) => place)].map(([place, pieces]) => {
    const cover = coverOf(pieces);
    return { place, firstMs: pieces[0]!.firstMs, cover, sizeBytes: cover.at(-1)?.to ?? 0, pieces };
  });
  return segments.sort((left, right) => (left.place < right.place ? -1 : 1));
}
