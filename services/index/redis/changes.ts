import { createHash } from "node:crypto";
import type { Redis } from "ioredis";
import { waitFor } from "../../model/async/waiting.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import { type FilePath, problemOfPath } from "../../model/paths/path.js";
import type { IndexConnection } from "./connection.js";

/**
 * A position in the log of changes, the Redis stream that watchers read. Sequence numbers have no gaps, but are valid
 * only within one build of the index (`generation`) and one run of Redis (`run`). A rebuild starts a new log. A restart
 * or failover may lose the last entries, whose numbers are then reused.
 */
export interface FeedPosition {
  readonly generation: string;
  readonly run: string;
  readonly sequence: number;
}

/** A change that Redis reports as committed. It is only a hint, because the volume is the source of truth (I8). */
export interface ChangeHint {
  readonly sequence: number;
  readonly path: FilePath;
  readonly revision: number;
  readonly operation: OperationId;
}

/**
 * The end of a capture of `tree`. A change by another program that was undone before the capture has no revision, but a
 * read of the live files may have seen it. So a state from before this entry cannot be updated from the log alone.
 */
export interface CaptureMarker {
  readonly sequence: number;
  readonly tree: FilePath | "";
}

/** The revision in the entry of a `CaptureMarker`. No change has it. */
export const MARKER_REVISION = "0";

export interface ChangesPage {
  /** The position after the last of these changes. */
  readonly position: FeedPosition;
  readonly hints: readonly ChangeHint[];
  readonly captures: readonly CaptureMarker[];
  /** Whether the log has lost changes before the first of these. */
  readonly missed: boolean;
}

export type LogEntry = ChangeHint | CaptureMarker;

/** The changes and captures of a page, in the order of the log. */
export const entriesOf = ({ hints, captures }: ChangesPage): readonly LogEntry[] =>
  captures.length === 0 ? hints : [...hints, ...captures].sort((left, right) => left.sequence - right.sequence);

export const sameLog = (left: FeedPosition, right: FeedPosition): boolean =>
  left.generation === right.generation && left.run === right.run;

type Pipeline = ReturnType<Redis["pipeline"]>;
type Reply = [id: string, fields: string[]];

/**
 * Derives an id from the INFO reply that changes whenever Redis may have lost writes. Normally this is the `run_id` of
 * the process. But one process can be demoted, load another server's data, and be promoted again. So after a promotion
 * the replication id is hashed in, too.
 */
export function runOf(info: unknown): string {
  const idOf = (name: string): string => new RegExp(`^${name}:([0-9a-f]{40})\\r?$`, "m").exec(String(info))?.[1] ?? "";
  if (/^0*$/.test(idOf("master_replid2"))) return idOf("run_id");
  return createHash("sha1").update(idOf("run_id")).update(idOf("master_replid")).digest("hex");
}

const sequenceOf = (id: string | undefined): number => Number.parseInt(id ?? "0", 10);

/** Reads the log of changes over one connection. */
export class ChangesReader {
  /** Resolves when the first attempt to connect has succeeded or failed. Only the subclass `ChangesTail` sets it. */
  protected tried: Promise<unknown> | undefined;

  constructor(protected readonly line: IndexConnection) {}

  protected get redis(): Redis {
    return this.line.redis;
  }

  /** The end of the log; undefined while the index is missing. */
  async end(): Promise<FeedPosition | undefined> {
    const pipeline = this.redis.pipeline().call("XREVRANGE", this.line.key("changes"), "+", "-", "COUNT", "1");
    const { answer, generation, run } = await this.read(pipeline as Pipeline);
    if (!generation) return undefined;
    return { generation, run, sequence: sequenceOf((answer as Reply[] | null)?.[0]?.[0]) };
  }

  /**
   * Returns up to `count` changes after `from`, and waits up to `blockMs` for the first. Returns undefined when the log
   * of `from` has been replaced.
   */
  async after(from: FeedPosition, count: number, blockMs = 0): Promise<ChangesPage | undefined> {
    const wait = blockMs > 0 ? ["BLOCK", String(blockMs)] : [];
    const id = `${from.sequence}-0`;
    const pipeline = this.redis
      .pipeline()
      .call("XREAD", "COUNT", String(count), ...wait, "STREAMS", this.line.key("changes"), id);
    // `read` fetches the index generation after the log entries. If it still equals that of `from`, no rebuild has
    // replaced the log in between, so the entries are from the expected log.
    const { answer, generation, run } = await this.read(pipeline as Pipeline);
    if (generation !== from.generation || run !== from.run) return undefined;
    const all = repliesOf(answer);
    // End the page at a gap in the sequence numbers, so that the next page reports it as `missed`.
    const gapAt = all.findIndex(([id], at) => sequenceOf(id) !== sequenceOf(all[0]?.[0]) + at);
    const replies = gapAt < 0 ? all : all.slice(0, gapAt);
    const [first] = replies;
    return {
      position: { ...from, sequence: first ? sequenceOf(replies.at(-1)?.[0]) : from.sequence },
      hints: replies.flatMap(hintOf),
      captures: replies.flatMap(markerOf),
      missed: first !== undefined && sequenceOf(first[0]) !== from.sequence + 1,
    };
  }

  /** For each journal, the sequence up to which its committed records have entered the log. */
  async watermarks(): Promise<Map<string, number>> {
    const fields = await this.line.ask((redis, key) => redis.hgetall(key("watermarks")));
    return new Map(Object.entries(fields).map(([incarnation, sequence]) => [incarnation, Number(sequence) || 0]));
  }

  private async read(pipeline: Pipeline): Promise<{ answer: unknown; generation: string | null; run: string }> {
    if (this.tried) await this.tried;
    return await this.line.ask(async () => {
      const answers = (await pipeline.get(this.line.key("ready")).info("server").info("replication").exec()) ?? [];
      const failed = answers.find(([error]) => error);
      if (failed) throw failed[0];
      const [answer, generation, ...info] = answers.map(([, value]) => value);
      return { answer, generation: (generation as string | null) ?? null, run: runOf(info.join("\n")) };
    });
  }
}

/** A reader with a connection of its own, because waiting blocks the connection. */
export class ChangesTail extends ChangesReader {
  private own: { readonly url: string; readonly redis: Redis } | undefined;

  constructor(
    connection: IndexConnection,
    private readonly commandTimeoutMs: number,
  ) {
    super(connection);
  }

  /**
   * The reader's own connection. It is opened on first use, and reopened when the index has moved to another server.
   */
  protected override get redis(): Redis {
    if (this.own?.url === this.line.url) return this.own.redis;
    this.close();
    const redis = this.line.openAnother(this.commandTimeoutMs);
    // Make reads wait until the connection is open. An earlier command would fail, and Redis would wrongly be reported
    // as unreachable.
    const settled = new Promise((resolve) => redis.once("ready", resolve).once("close", resolve));
    this.tried = waitFor(settled, this.commandTimeoutMs, undefined, false);
    this.own = { url: this.line.url, redis };
    return redis;
  }

  close(): void {
    this.own?.redis.disconnect();
  }
}

/**
 * Extracts the entries from the reply to an XREAD of one stream. The reply is `[key, entries]` with the protocol RESP3,
 * and `[[key, entries]]` with RESP2.
 */
function repliesOf(answer: unknown): Reply[] {
  if (!Array.isArray(answer)) return [];
  const [key, replies] = (Array.isArray(answer[0]) ? answer[0] : answer) as [string, Reply[]];
  return key === undefined ? [] : replies;
}

/**
 * Parses an entry of the log. Returns nothing for the marker with which a rebuild starts the log, nor for anything that
 * this service did not write: Redis is untrusted input.
 */
function hintOf([id, fields]: Reply): ChangeHint[] {
  const [, path = "", , revision = "", , operation = ""] = fields;
  if (problemOfPath(path) !== undefined || !/^[1-9][0-9]{0,15}$/.test(revision) || !isOperationId(operation)) return [];
  return [{ sequence: sequenceOf(id), path: path as FilePath, revision: Number(revision), operation }];
}

function markerOf([id, [, tree = "", , revision]]: Reply): CaptureMarker[] {
  if (revision !== MARKER_REVISION || (tree !== "" && problemOfPath(tree) !== undefined)) return [];
  return [{ sequence: sequenceOf(id), tree: tree as FilePath | "" }];
}
