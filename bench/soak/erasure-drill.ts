import { randomBytes, randomUUID } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason } from "@safefile/client";
import { unless } from "../../services/volume/volume.js";
import { ERASED } from "./guards.js";
import { AGAIN_MS, PATIENCE_MS, type Retrier } from "./retrier.js";
import { Violation } from "./violation.js";

/** One for a journal record and then a pack, and one for a content pack. */
const SIZES = [2_048, 5 * 2 ** 20];

/** Writes a customer's files in one round, and erases them in the next, when snapshots and packs have them. */
export class ErasureDrill {
  erasures = 0;
  /** `marker` begins each file. The rest is random, so that most of the store keeps the file uncompressed. */
  private customer: { readonly tree: string; readonly marker: string } | undefined;

  constructor(
    private readonly volume: string,
    private readonly admin: Retrier,
  ) {}

  async round(): Promise<void> {
    if (this.customer) await this.erase(this.customer.tree, this.customer.marker);
    const [tree, marker] = [`${ERASED}/customer-${this.erasures}`, randomUUID()];
    for (const sizeBytes of SIZES) {
      const data = Buffer.concat([Buffer.from(marker), randomBytes(sizeBytes)]);
      const requestId = `write.${this.erasures}.${sizeBytes}`;
      await this.admin.call(tree, (client, signal) =>
        client.write(`${tree}/${sizeBytes}`, data, { requestId, signal }),
      );
    }
    this.customer = { tree, marker };
  }

  private async erase(tree: string, marker: string): Promise<void> {
    const { admin } = this;
    const requestId = `erase.${this.erasures}`;
    await admin.call(tree, (client, signal) => client.remove(tree, { recursive: true, requestId, signal }));
    // A purge says that it is not complete while a job or a killed replica still holds a revision.
    for (const untilMs = performance.now() + PATIENCE_MS; ; await sleep(AGAIN_MS)) {
      const answer = await admin.call(tree, (client, signal) =>
        client.purge(tree, { recursive: true, rewriteSnapshots: true, signal }).catch((error: unknown) => {
          // An attempt whose answer was lost has purged it.
          if (!isReason(error, "PATH_NOT_FOUND")) throw error;
        }),
      );
      if (!answer || answer.complete) break;
      const { remaining, unreached } = answer;
      if (performance.now() > untilMs)
        throw Violation.at(tree, "a complete purge", [...remaining.map(({ path }) => path), ...unreached].join());
    }
    const file = await fileWith(marker, join(this.volume, ".safefile"));
    if (file) throw Violation.at(tree, "a complete purge", `its bytes in ${file}`);
    this.erasures += 1;
  }
}

/** A file below `directory` that contains `text`. The replicas go on, so any entry may vanish. */
async function fileWith(text: string, directory: string): Promise<string | undefined> {
  for (const entry of (await unless(["ENOENT"], readdir(directory, { withFileTypes: true }))) ?? []) {
    const path = join(directory, entry.name);
    if (entry.isFile() && (await unless(["ENOENT"], readFile(path)))?.includes(text)) return path;
    const below = entry.isDirectory() ? await fileWith(text, path) : undefined;
    if (below) return below;
  }
  return undefined;
}
