import { setTimeout as sleep } from "node:timers/promises";
import { status as Code } from "@grpc/grpc-js";
import { type FileInfo, isReason, type MutationResult, type SafefileClient, SafefileError } from "@safefile/client";
import type { Resting } from "../crash/resting.js";
import { type Answer, type Asked, type History, hexOf, nowNs, sha256Of } from "./history.js";

const NOTHING: Answer = { revision: 0, sha256: "" };
/** How often a change of unknown outcome is repeated. */
const REPEATS_MAX = 200;
const PAUSE_MS = 25;
const CROWD = 3;

type Change = Exclude<Asked["do"], "read">;

/** Makes one call after the other, now and then at another replica, and records the answers. */
export class Caller {
  private at: number;
  private made = 0;
  /** The last revision that this caller saw of each path. Most often others have changed the path since. */
  private readonly seen = new Map<string, number>();
  /** How many calls were refused or interrupted, by reason. */
  readonly failures = new Map<string, number>();

  constructor(
    private readonly number: number,
    private readonly clients: () => readonly SafefileClient[],
    private readonly paths: readonly string[],
    private readonly history: History,
  ) {
    this.at = number;
  }

  async run(until: AbortSignal, resting: Pick<Resting, "has">): Promise<void> {
    while (!until.aborted) {
      const path = this.paths[Math.floor(Math.random() * this.paths.length)] as string;
      // Random values below 0.5 select only reads.
      const rng = Math.random() * (resting.has(path) ? 0.5 : 1);
      if (Math.random() < 0.05) this.at += 1;
      if (rng < 0.3) await this.read(path);
      else if (rng < 0.42) await this.stat(path);
      else if (rng < 0.46) await this.list();
      else if (rng < 0.5) await this.newest(path);
      else if (rng < 0.53) await this.crowd(Math.random() < 0.5 ? "write" : "append", path);
      else if (rng < 0.62) await this.change("write", path, null);
      else if (rng < 0.8) await this.change("write", path, this.seen.get(path) ?? 0);
      else if (rng < 0.97) await this.change("append", path, Math.random() < 0.5 ? null : (this.seen.get(path) ?? 0));
      else await this.change("remove", path, null);
    }
  }

  private get client(): SafefileClient {
    const clients = this.clients();
    return clients[this.at % clients.length] as SafefileClient;
  }

  private asked(path: string): Asked {
    return { path, caller: this.number, do: "read", if: null };
  }

  private async read(path: string): Promise<void> {
    const start = nowNs();
    const answer = await this.looked(async () => {
      const { bytes, file } = await this.client.read(path);
      return { revision: Number(file.revision), sha256: sha256Of(bytes) };
    });
    if (answer) this.found(path, start, answer);
  }

  private async stat(path: string): Promise<void> {
    const start = nowNs();
    const answer = await this.looked(async () => answerOf(await this.client.stat(path)));
    if (answer) this.found(path, start, answer);
  }

  /** Reads the newest entry of the path's history. */
  private async newest(path: string): Promise<void> {
    const start = nowNs();
    const answer = await this.looked(async () => {
      for await (const { revision, sha256 } of this.client.revisions(path, { pageSize: 1 }))
        return { revision: Number(revision), sha256: hexOf(sha256) };
      return NOTHING;
    });
    if (answer) this.found(path, start, answer);
  }

  /** Looks at each path once. All these looks count as made between the same two moments. */
  private async list(): Promise<void> {
    const start = nowNs();
    const files = new Map<string, Answer>();
    const isWhole = await this.looked(async () => {
      for await (const file of this.client.list()) files.set(file.path, answerOf(file));
      return NOTHING;
    });
    if (isWhole) for (const path of this.paths) this.found(path, start, files.get(path) ?? NOTHING);
  }

  private found(path: string, start: number, answer: Answer, asked = this.asked(path)): void {
    this.seen.set(path, answer.sha256 ? (answer.revision ?? 0) : 0);
    this.history.add(asked, start, answer);
  }

  /** Undefined for a failed look, which proves nothing. */
  private async looked(look: () => Promise<Answer>): Promise<Answer | undefined> {
    try {
      return await look();
    } catch (error) {
      if (isReason(error, "PATH_NOT_FOUND")) return NOTHING;
      await this.failed(error);
      return undefined;
    }
  }

  private async failed(error: unknown): Promise<void> {
    if (!(error instanceof SafefileError)) throw error;
    const reason = error.reason ?? (error.code === Code.UNAVAILABLE ? "no connection" : error.message);
    this.failures.set(reason, (this.failures.get(reason) ?? 0) + 1);
    this.at += 1;
    await sleep(PAUSE_MS);
  }

  /** Makes several changes of one path at once, so that they queue. */
  private async crowd(kind: Change, path: string): Promise<void> {
    await Promise.all(Array.from({ length: CROWD }, () => this.change(kind, path, null)));
  }

  private async change(kind: Change, path: string, condition: number | null): Promise<void> {
    const name = `${this.number}-${++this.made}`;
    // Now and then different writers write the same bytes. Then only attributes and records tell their revisions apart.
    const text = kind === "remove" ? "" : Math.random() < 0.2 ? "as before\n" : `${name}\n`;
    const asked = { ...this.asked(path), do: kind, if: condition, ...(text && { text }) };
    const options = { requestId: `caller-${name}`, ...(condition === null ? {} : { ifRevision: condition }) };
    const make = async (): Promise<MutationResult> => {
      if (kind === "remove") return this.client.remove(path, options);
      const bytes = Buffer.from(text);
      return kind === "write"
        ? this.client.write(path, bytes, options)
        : (await this.client.append(path, bytes, options)).result;
    };
    const start = nowNs();
    let isOpen = false;
    for (let repeat = 0; repeat < REPEATS_MAX; repeat++) {
      try {
        const result = await make();
        this.found(path, start, changedBy(result), asked);
        const time = result.revision?.createTime;
        this.history.noteChange(`${path} ${time?.seconds} ${time?.nanos}`);
        return;
      } catch (error) {
        const refused = refusalOf(error);
        // A refusal of a repeat also holds for the first attempt: if that had changed anything, the repeat would return
        // its outcome (I5).
        if (refused) {
          this.history.add(asked, start, refused);
          return;
        }
        await this.failed(error);
        if (!isOpen && error instanceof SafefileError && error.outcome === "NOT_COMMITTED") return;
        isOpen = true;
      }
    }
    this.history.add(asked, start, null);
  }
}

const answerOf = (file: FileInfo): Answer => ({
  revision: Number(file.revision),
  sha256: hexOf(file.sha256) || "unknown",
});

const changedBy = ({ revision, file, backupRevision }: MutationResult): Answer => ({
  revision: Number(revision?.revision),
  sha256: file ? hexOf(file.sha256) : "",
  before: Number(backupRevision),
});

/** Undefined for an error that says nothing about the content of the path. */
function refusalOf(error: unknown): Answer | undefined {
  if (isReason(error, "PATH_NOT_FOUND")) return { refused: true, revision: 0 };
  if (isReason(error, "ALREADY_EXISTS")) return { refused: true };
  if (isReason(error, "PRECONDITION_FAILED")) return { refused: true, revision: Number(error.metadata.revision) };
  return undefined;
}
