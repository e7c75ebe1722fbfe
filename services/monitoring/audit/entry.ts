/** The entries of the audit trail. Each is JSON in a frame of the journal, with the SHA-256 of the entry before it. */
import { hash } from "node:crypto";
import { z } from "zod";

/**
 * A chain is named after the incarnation (one run of a replica) that writes it. The suffix `r` marks a chain recovered
 * from that incarnation's journal.
 */
export const CHAIN = "[0-7][0-9A-HJKMNP-TV-Z]{25}r?";
export const recoveredChainOf = (chain: string): string => `${chain}r`;

const ANCHOR = new RegExp(`^(${CHAIN})\\.([1-9]\\d{0,14}):([0-9a-f]{64})$`);

/**
 * An anchor names one entry and its hash. So it covers all entries before it in its chain, and the anchors in those.
 */
export const toAnchor = (chain: string, sequence: number, sha256: string): string => `${chain}.${sequence}:${sha256}`;

export function fromAnchor(text: string): { chain: string; sequence: number; sha256: string } | undefined {
  const [, chain, sequence, sha256] = ANCHOR.exec(text) ?? [];
  return chain && sha256 ? { chain, sequence: Number(sequence), sha256 } : undefined;
}

const text = z.string().optional();
const flag = z.literal(true).optional();
const whole = z.number().int().nonnegative();

/** What a caller did or was refused. AuditEvent in the protos explains the fields. */
const CallEntry = z.object({
  kind: z.literal("call"),
  identity: z.string(),
  method: z.string(),
  paths: z.array(z.string()),
  /**
   * Set only if `paths` is incomplete. For a committed change, that means a large transaction, and `paths` lists its
   * subtrees.
   */
  pathCount: whole.optional(),
  peer: text,
  rule: text,
  operation: text,
  requestId: text,
  traceId: text,
  lockId: text,
  note: text,
  /** Missing for OK. */
  status: text,
  reason: text,
  outcome: z.enum(["COMMITTED", "NOT_COMMITTED", "UNKNOWN"]).optional(),
  count: whole.optional(),
  begun: flag,
  recovered: flag,
  replayed: flag,
  dryRun: flag,
});
export type CallEntry = z.infer<typeof CallEntry>;

/** How far a chain covers the journal of its incarnation. */
const AuditCoverage = z.object({
  /** Each committed operation up to this record of the journal has its entry, unless it is in `doubts`. */
  record: whole,
  /** The audit entries of all later journal records have a sequence number above this one. */
  entry: whole,
  /** Operations whose outcome their replica did not learn. */
  doubts: z.array(z.string()),
});
export type AuditCoverage = z.infer<typeof AuditCoverage>;

/** Records that at `removedMs` retention removed `chain` up to the entry `sequence`, whose time was `lastMs`. */
const AuditRemoval = z.object({ chain: z.string(), sequence: whole, lastMs: whole, removedMs: whole });
export type AuditRemoval = z.infer<typeof AuditRemoval>;

const Body = z.discriminatedUnion("kind", [
  CallEntry,
  /** The anchors of other chains that have grown since the seal before. */
  z.object({ kind: z.literal("seal"), anchors: z.array(z.string()), coverage: AuditCoverage.optional() }),
  /** The anchor of a seal that has become durable, for watchers. */
  z.object({ kind: z.literal("anchor"), anchor: z.string() }),
  z.object({ kind: z.literal("retention"), removals: z.array(AuditRemoval) }),
  /** Ends a chain that has an entry for every committed change. */
  z.object({ kind: z.literal("end") }),
]);
export type Body = z.infer<typeof Body>;

/** `previous` is the hash of the entry before; in a first entry, the name of the chain. */
const Link = z.object({ timeMs: whole, previous: z.string() });
export type AuditEntry = Body & z.infer<typeof Link>;

/** `kind` comes first, for `isCall`. */
export const encodeEntry = ({ kind, ...fields }: Body, timeMs: number, previous: string): Buffer =>
  Buffer.from(JSON.stringify({ kind, timeMs, ...fields, previous }));

/** Undefined for bytes that no replica has written. */
export function decodeEntry(payload: Uint8Array): AuditEntry | undefined {
  try {
    const fields: unknown = JSON.parse(Buffer.from(payload.buffer, payload.byteOffset, payload.length).toString());
    return Object.assign(Body.parse(fields), Link.parse(fields));
  } catch {
    return undefined;
  }
}

const CALL = Buffer.from('{"kind":"call"');

/** Tells calls, which are nearly all entries, from the others without decoding them. */
export const isCall = (payload: Uint8Array): boolean => CALL.equals(payload.subarray(0, CALL.length));

export const entryHashOf = (payload: Uint8Array): string => hash("sha256", payload);
