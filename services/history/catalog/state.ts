/**
 * The *catalog* holds the records of snapshots and of captured trees (docs/internals/catalog.md). It is a sorted map of
 * texts. The manifest has its newest entries, and names the immutable tables with the others.
 */

import { z } from "zod";

const whole = z.number().int().nonnegative();

const CatalogTable = z.strictObject({
  /** The table has the keys from this one up to that of the next table. The first table begins with "". */
  from: z.string(),
  /** `<generation>.<operation>.<epoch>`, by the manifest that first lists it. */
  name: z.string().regex(/^\d+\.[0-9A-Z.]+$/),
  sizeBytes: whole,
  /** In base64url. */
  sha256: z.string(),
});
export type CatalogTable = Readonly<z.infer<typeof CatalogTable>>;

export type Entry = readonly [key: string, text: string];
/** An entry of the manifest. Null removes the key from its table. */
export type RecentEntry = readonly [key: string, text: string | null];

const Totals = z.strictObject({
  snapshots: whole,
  /** The snapshots that callers have made, and their size. Only those count towards the quota. */
  owned: whole,
  ownedBytes: whole,
  trees: whole,
  /** How many snapshots were ever removed or replaced. While it stays the same, no revision loses its protection. */
  removals: whole,
});
export type Totals = z.infer<typeof Totals>;

/** The manifest's part of the catalog. */
export const CatalogState = z.strictObject({
  tables: z.array(CatalogTable).readonly(),
  /** Sorted by key. They take precedence over the tables. */
  recent: z.array(z.tuple([z.string(), z.string().nullable()]).readonly()).readonly(),
  totals: Totals.readonly(),
  /** The highest id that a snapshot has had. */
  lastId: whole,
  /** The XOR of the digests of all records, in hex. It tells the mirror whether anything has changed. */
  digest: z.string(),
});
export type CatalogState = Readonly<z.infer<typeof CatalogState>>;

export const EMPTY_CATALOG: CatalogState = {
  tables: [],
  recent: [],
  totals: { snapshots: 0, owned: 0, ownedBytes: 0, trees: 0, removals: 0 },
  lastId: 0,
  digest: "0",
};
