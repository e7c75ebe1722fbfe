/**
 * Detects tampering with the audit trail. The trail has one hash chain for each run of a replica. An "anchor" is the
 * position and hash of one entry. Each chain periodically records anchors of the other chains, in "seal" entries.
 */
import { inSlices } from "../../model/async/event-loop.js";
import { shownName } from "../../volume/store/history-root.js";
import type { Volume } from "../../volume/volume.js";
import { type AuditRemoval, decodeEntry, entryHashOf, fromAnchor } from "./entry.js";
import { furthest } from "./retention.js";
import { bookkeepingIn, chainsOn, readSegment, segmentsOf } from "./segment.js";

const PROBLEMS_MAX = 100;
/**
 * The seals of chain A hold many anchors of chain B. For each such pair of chains, only this many of the newest anchors
 * are checked. That suffices, because an entry's hash also covers all earlier entries of its chain.
 */
const ANCHORS_MAX = 16;
const GIVEN = "its anchor";

export interface AuditVerdict {
  /** The first `PROBLEMS_MAX` problems. */
  problems: string[];
  problemCount: number;
  chainCount: number;
  callCount: number;
  startMs: number | undefined;
  /** The time of the newest entry that retention has removed. */
  removedMs: number | undefined;
}

/** A range of entries that is missing from a chain. It is a problem unless retention has removed those entries. */
interface Absence {
  readonly chain: string;
  readonly from: number;
  readonly to: number;
}

/** Reads the whole trail from the volume, and finds what was changed or removed. Replicas may write meanwhile. */
export const verifyTrail = (volume: Volume, anchors: readonly string[], signal: AbortSignal): Promise<AuditVerdict> =>
  new Verifier(volume, signal).run(anchors);

class Verifier {
  private readonly verdict: AuditVerdict = {
    problems: [],
    problemCount: 0,
    chainCount: 0,
    callCount: 0,
    startMs: undefined,
    removedMs: undefined,
  };
  /** The anchors still to be checked: chain → sequence number → expected hash → where the anchor came from. */
  private readonly expected = new Map<string, Map<number, Map<string, string>>>();
  private removals = new Map<string, AuditRemoval>();
  private readonly absences: Absence[] = [];

  constructor(
    private readonly volume: Volume,
    private readonly signal: AbortSignal,
  ) {}

  async run(anchors: readonly string[]): Promise<AuditVerdict> {
    // Read the seals before the chains. Otherwise a new seal could refer to an entry that was appended after its chain
    // was read, and that entry would seem to be missing.
    await this.readBookkeeping((anchor, chain) => this.expect(anchor, `a seal in chain ${chain}`));
    for (const anchor of anchors) this.expect(anchor, GIVEN);
    for (const chain of new Set([...(await chainsOn(this.volume)), ...this.expected.keys()])) await this.check(chain);
    const removedOf = (chain: string): number => this.removals.get(chain)?.sequence ?? 0;
    const unexplained = (): Absence[] => this.absences.filter(({ chain, to }) => to > removedOf(chain));
    // Retention may have removed the missing entries during the check, so read its removal records again.
    if (unexplained().length > 0) await this.readBookkeeping(() => undefined);
    for (const { chain, from, to } of unexplained())
      this.problem(`Entries ${Math.max(from, removedOf(chain) + 1)} to ${to} of chain ${chain} are missing.`);
    for (const { chain, sequence } of anchors.flatMap((anchor) => fromAnchor(anchor) ?? []))
      if (this.expected.get(chain)?.has(sequence) && sequence <= removedOf(chain))
        this.problem(`The anchor ${chain}.${sequence} cannot be compared: the trail says that retention removed it.`);
    for (const { lastMs } of this.removals.values())
      this.verdict.removedMs = Math.max(this.verdict.removedMs ?? 0, lastMs);
    return this.verdict;
  }

  private problem(sentence: string): void {
    if (++this.verdict.problemCount <= PROBLEMS_MAX) this.verdict.problems.push(sentence);
  }

  private expect(text: string, source: string): void {
    const anchor = fromAnchor(text);
    if (!anchor) return;
    const ofChain = this.expected.get(anchor.chain) ?? new Map<number, Map<string, string>>();
    const hashes = ofChain.get(anchor.sequence) ?? new Map<string, string>();
    this.expected.set(anchor.chain, ofChain.set(anchor.sequence, hashes.set(anchor.sha256, source)));
  }

  private async readBookkeeping(onAnchor: (anchor: string, chain: string) => void): Promise<void> {
    for (const chain of await chainsOn(this.volume)) {
      const newest = new Map<string | undefined, string[]>();
      for (const segment of await segmentsOf(this.volume, chain)) {
        this.signal.throwIfAborted();
        for (const entry of await bookkeepingIn(this.volume, segment)) {
          if (entry.kind === "retention") this.removals = furthest([...this.removals.values(), ...entry.removals]);
          for (const anchor of entry.kind === "seal" ? entry.anchors : []) {
            const other = fromAnchor(anchor)?.chain;
            newest.set(other, [...(newest.get(other) ?? []), anchor].slice(-ANCHORS_MAX));
          }
        }
      }
      for (const anchor of [...newest.values()].flat()) onAnchor(anchor, chain);
    }
  }

  private async check(chain: string): Promise<void> {
    const { verdict } = this;
    const segments = await segmentsOf(this.volume, chain);
    const expected = this.expected.get(chain);
    let last = { sequence: 0, sha256: chain, isEnd: false };
    if (segments.length > 0) verdict.chainCount += 1;
    for (const segment of segments) {
      this.signal.throwIfAborted();
      const contents = await readSegment(this.volume, segment);
      if (!contents) continue;
      const file = shownName(this.volume, segment.name);
      for await (const frame of inSlices(contents.frames)) {
        const { sequence, payload } = frame;
        const entry = decodeEntry(payload);
        const sha256 = entryHashOf(payload);
        const wrong = (what: string): void => this.problem(`Entry ${sequence} in ${file} ${what}.`);
        if (!entry) wrong("cannot be read");
        else if (last.isEnd) wrong("follows the end of its chain");
        else if (sequence <= last.sequence) wrong(`follows entry ${last.sequence}`);
        else if (sequence > last.sequence + 1) this.absences.push({ chain, from: last.sequence + 1, to: sequence - 1 });
        else if (entry.previous !== last.sha256) wrong("does not have the hash of the entry before it");
        // A segment's file name has the number and time of its first entry, and listings use the name to skip segments.
        // Check the name, because an attacker could otherwise hide entries by renaming the file.
        const isAsNamed = sequence === segment.firstSequence && entry?.timeMs === segment.firstMs;
        if (frame === contents.frames[0] && !isAsNamed) wrong("is not the first one that the file's name says");
        for (const [wanted, source] of expected?.get(sequence) ?? [])
          if (wanted !== sha256) wrong(`does not match ${source}: it or an entry before it was changed`);
        expected?.delete(sequence);
        if (entry?.kind === "call") verdict.callCount += 1;
        if (entry) verdict.startMs = Math.min(verdict.startMs ?? entry.timeMs, entry.timeMs);
        last = { sequence, sha256, isEnd: entry?.kind === "end" };
      }
      const mayBeTorn = segment === segments.at(-1) && !last.isEnd;
      if (contents.isDamaged || (contents.endOffset < contents.sizeBytes && !mayBeTorn))
        this.problem(`${file} has bytes that are no valid entry.`);
    }
    const to = Math.max((segments.at(-1)?.firstSequence ?? 1) - 1, ...(expected?.keys() ?? []));
    if (to > last.sequence) this.absences.push({ chain, from: last.sequence + 1, to });
  }
}
