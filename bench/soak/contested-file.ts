import { execFile } from "node:child_process";
import { appendFile, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { contentOf } from "../../test/crash/content.js";
import type { Rng } from "../../test/locks/leases/rng.js";
import { sha256Of } from "./content.js";
import { CONTESTED } from "./guards.js";
import type { Retrier } from "./retrier.js";
import { Violation } from "./violation.js";

const run = promisify(execFile);

const FILE = `${CONTESTED}/file`;
const SMALL_BYTES = 4_096;
/** Large enough for a content pack. */
const LARGE_BYTES = 5 * 2 ** 20;
const LARGE_ODDS = 0.1;

/** A caller and another program write one file in turn. Each write of the caller must first save the other's (I4). */
export class ContestedFile {
  rounds = 0;

  constructor(
    private readonly volume: string,
    private readonly retrier: Retrier,
    private readonly rng: Rng,
  ) {}

  async round(): Promise<void> {
    const name = `contested.${this.rounds}`;
    const theirs = this.rounds > 0 ? await this.writeFromOutside(name) : undefined;
    const data = contentOf(name, this.rng.chance(LARGE_ODDS) ? LARGE_BYTES : SMALL_BYTES);
    const { revision } = await this.retrier.call(FILE, (client, signal) =>
      client.write(FILE, data, { requestId: name, signal }),
    );
    const number = Number(revision?.revision);
    await this.compare(number, data);
    if (theirs) await this.compare(number - 1, theirs);
    this.rounds += 1;
  }

  /** Replaces the file, appends to it, or overwrites its beginning and keeps its size and time. Returns its bytes. */
  private async writeFromOutside(name: string): Promise<Buffer> {
    const live = join(this.volume, FILE);
    const draft = `${this.volume}.contested`;
    const piece = contentOf(`${name}.outside`, SMALL_BYTES);
    const draw = this.rng.below(3);
    if (draw === 0) {
      await writeFile(draft, piece);
      await rename(draft, live);
    } else if (draw === 1) await appendFile(live, piece);
    else {
      // Node's `utimes` takes a float, which does not keep a time to the nanosecond.
      await writeFile(draft, "");
      await run("touch", ["-r", live, draft]);
      await writeFile(live, piece, { flag: "r+" });
      await run("touch", ["-r", draft, live]);
    }
    return await readFile(live);
  }

  private async compare(revision: number, due: Uint8Array): Promise<void> {
    const { bytes } = await this.retrier.call(FILE, (client, signal) =>
      client.readRevision(FILE, revision, { signal }),
    );
    if (sha256Of(bytes) !== sha256Of(due))
      throw Violation.at(FILE, `revision ${revision} has SHA-256 ${sha256Of(due)}`, `SHA-256 ${sha256Of(bytes)}`);
  }
}
