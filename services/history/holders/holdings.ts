import { forEachInSlices } from "../../model/async/event-loop.js";
import { HOLDER_KINDS, type Holder, type HolderKind } from "./holders.js";

/** How many holders each part names. */
const LARGEST_MAX = 5;

export const HISTORY_FIGURES = ["revisions", "revisionBytes", "storedBytes"] as const;
export type Figures = Record<(typeof HISTORY_FIGURES)[number], number>;

const none = (): Figures => ({ revisions: 0, revisionBytes: 0, storedBytes: 0 });

function addTo(sum: Figures, { revisions = 0, revisionBytes = 0, storedBytes = 0 }: Partial<Figures>): void {
  sum.revisions += revisions;
  sum.revisionBytes += revisionBytes;
  sum.storedBytes += storedBytes;
}

interface Share {
  readonly holder: Holder;
  /** Empty for a snapshot or a pin, whose share covers all places. */
  readonly place: string;
  readonly figures: Figures;
}

/** The part of a history that holders of one kind keep. */
export interface HistoryPart extends Figures {
  readonly kind: HolderKind;
  /** The largest first. */
  readonly largest: readonly Share[];
}

/** The figures of a history by *place*, the path under which its caller counts a revision, and by holder. */
export class Holdings {
  /** By kind and place. */
  private readonly places = new Map(HOLDER_KINDS.map((kind) => [kind, new Map<string, Figures>()]));
  /** The shares of snapshots and pins. They are not divided by place, so memory grows with the sum and not the product. */
  private readonly named = new Map<Holder, Figures>();

  constructor(private readonly holders: ReadonlyMap<number, Holder>) {}

  add(place: string, holder: Holder, more: Partial<Figures>): void {
    addTo(figuresAt(this.places.get(holder.kind)!, place), more);
    if (holder.snapshot || holder.pin) addTo(figuresAt(this.named, holder), more);
  }

  /** A place comes once for each kind of holder that it has. */
  *entries(): Generator<[place: string, figures: Figures]> {
    for (const places of this.places.values()) yield* places;
  }

  /** The parts that are not empty. Their stored bytes are whole numbers, rounded so that no error adds up. */
  async parts(): Promise<HistoryPart[]> {
    const parts: HistoryPart[] = [];
    let storedBefore = 0;
    for (const [kind, places] of this.places) {
      if (places.size === 0) continue;
      const sum = none();
      const largest: Share[] = [];
      const holder = [...this.holders.values()].find((each) => each.kind === kind)!;
      await forEachInSlices(places, ([place, figures]) => {
        addTo(sum, figures);
        if (kind !== "snapshot" && kind !== "pin") offer(largest, { holder, place, figures });
      });
      for (const [holder, figures] of this.named)
        if (holder.kind === kind) offer(largest, { holder, place: "", figures });
      const storedBytes = Math.round(storedBefore + sum.storedBytes) - Math.round(storedBefore);
      storedBefore += sum.storedBytes;
      parts.push({ kind, ...sum, storedBytes, largest });
    }
    return parts;
  }
}

function figuresAt<Key>(all: Map<Key, Figures>, key: Key): Figures {
  if (!all.has(key)) all.set(key, none());
  return all.get(key)!;
}

function offer(largest: Share[], share: Share): void {
  if (share.figures.storedBytes < 1 && share.figures.revisionBytes === 0) return;
  largest.push(share);
  largest.sort(
    ({ figures: left }, { figures: right }) =>
      right.storedBytes - left.storedBytes || right.revisionBytes - left.revisionBytes,
  );
  largest.length = Math.min(largest.length, LARGEST_MAX);
}
