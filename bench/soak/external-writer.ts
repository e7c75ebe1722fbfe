import { appendFile, mkdir, rename, unlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { status as Code } from "@grpc/grpc-js";
import { CaptureState, isReason, type Revision, RevisionKind } from "@safefile/client";
import { contentOf } from "../../test/crash/content.js";
import type { Rng } from "../../test/locks/leases/rng.js";
import { Content } from "./content.js";
import { Fold } from "./fold.js";
import { describe, type Reported, reportedBy } from "./reported.js";
import { AGAIN_MS, PATIENCE_MS, type Retrier } from "./retrier.js";
import { Violation } from "./violation.js";
import type { Watcher } from "./watcher.js";
import type { Due } from "./worker.js";

export const OUTSIDE = "outside";
const FILES = 48;
const CHANGE_ODDS = 0.3;
const PIECE_BYTES_MIN = 256;
/** Small enough for one `write(2)`, so that no capture can see half of an append. */
const PIECE_BYTES_MAX = 32 * 1024;

interface OutsideFile {
  readonly path: string;
  readonly fold: Fold;
  /** The revision that the present state has, or gets from the next capture. */
  revision: number;
  content: Content | undefined;
}

const dueOf = ({ path, revision, content }: OutsideFile): Reported => ({
  path,
  revision,
  id: "",
  sha256: content?.sha256 ?? "",
});

/**
 * Another program, which changes files directly and then has the whole volume captured. A file changes at most once
 * between two captures, so each change must become exactly one revision. The workers' paths must get none.
 */
export class ExternalWriter {
  changes = 0;
  captures = 0;
  takeovers = 0;
  writtenBytes = 0;
  /** Entries that a capture left out because they were locked or kept changing. */
  leftOut = 0;
  private readonly files = Array.from(
    { length: FILES },
    (_, at): OutsideFile => ({ path: `${OUTSIDE}/file-${at}`, fold: new Fold(), revision: 0, content: undefined }),
  );

  constructor(
    private readonly volume: string,
    private readonly retrier: Retrier,
    private readonly watcher: Watcher,
    private readonly rng: Rng,
  ) {}

  /** For each path, the revision that any capture which begins now must reach. */
  get written(): [path: string, revision: number][] {
    return this.files.map(({ path, revision }) => [path, revision]);
  }

  get dues(): Due[] {
    return this.files.map((file) => {
      const { count, sum } = file.fold;
      return { path: file.path, count, sum, head: dueOf(file), open: [] };
    });
  }

  async round(): Promise<void> {
    await mkdir(join(this.volume, OUTSIDE), { recursive: true });
    const changed = this.files.filter(() => this.rng.chance(CHANGE_ODDS));
    for (const file of changed) await this.change(file);
    // A killed replica keeps its leases for a while, and a capture leaves those paths out.
    const untilMs = performance.now() + PATIENCE_MS;
    for (let problem = await this.capture(); problem; problem = await this.capture()) {
      if (performance.now() > untilMs) throw Violation.at(OUTSIDE, `a capture within ${PATIENCE_MS} ms`, problem);
      await sleep(AGAIN_MS);
    }
    for (const file of changed) await this.compare(file);
  }

  private async change(file: OutsideFile): Promise<void> {
    this.changes += 1;
    const live = join(this.volume, file.path);
    const piece = contentOf(`${OUTSIDE}.${this.changes}`, PIECE_BYTES_MIN + this.rng.below(PIECE_BYTES_MAX));
    const draw = this.rng.below(4);
    if (file.content && draw === 0) {
      await unlink(live);
      file.content = undefined;
    } else if (file.content && draw === 1) {
      await appendFile(live, piece);
      file.content = file.content.with(piece);
    } else {
      // The draft lies beside the volume, where the capture of a snapshot cannot find it.
      const draft = `${this.volume}.draft`;
      await writeFile(draft, piece);
      await rename(draft, live);
      file.content = Content.of(piece);
    }
    if (file.content) this.writtenBytes += piece.length;
    file.revision += 1;
    file.fold.add(dueOf(file));
  }

  /** Returns why the files from outside may still lack their revisions, if they may. */
  private async capture(): Promise<string | undefined> {
    const requestId = `capture.${++this.captures}`;
    const { progress, problems, error, takeovers } = await this.retrier.call(OUTSIDE, (client, signal) =>
      client.captures.run("", { requestId, signal }),
    );
    this.takeovers += takeovers;
    this.leftOut += Number(progress?.entriesFailed ?? 0);
    if (progress?.state === CaptureState.SUCCEEDED) return undefined;
    if (progress?.state === CaptureState.PARTIALLY_FAILED) {
      const own = problems.find(({ path }) => path.startsWith(OUTSIDE));
      if (own) return `${own.path} ${own.reason}`;
      return progress.entriesFailed > problems.length ? "more entries failed than it names" : undefined;
    }
    if (error?.code === Code.UNAVAILABLE) return error.message;
    throw Violation.at(OUTSIDE, `${requestId} succeeds`, `${CaptureState[progress?.state ?? 0]}: ${error?.message}`);
  }

  private async compare(file: OutsideFile): Promise<void> {
    const newest = await this.retrier.call(file.path, async (client, signal): Promise<Revision | undefined> => {
      try {
        for await (const revision of client.revisions(file.path, { pageSize: 1, signal })) return revision;
      } catch (error) {
        if (!isReason(error, "PATH_NOT_FOUND")) throw error;
      }
      return undefined;
    });
    const due = `${file.content ? "EXTERNAL" : "EXTERNAL_DELETE"} ${describe(dueOf(file))}`;
    const found = newest ? `${RevisionKind[newest.kind]} ${describe(reportedBy(newest))}` : "no revision";
    if (!newest || found !== due) throw Violation.at(file.path, due, found);
    // A kill during a capture may leave watchers a gap in place of its revisions.
    this.watcher.keep(newest);
  }
}
