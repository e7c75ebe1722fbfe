import { rename, unlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason } from "@safefile/client";
import { contentOf } from "../../test/crash/content.js";
import type { Rng } from "../../test/locks/leases/rng.js";
import { snapshotTree } from "../../test/support/volume.js";
import { sha256Of } from "./content.js";
import { SITE } from "./guards.js";
import type { Retrier } from "./retrier.js";
import { Violation } from "./violation.js";

const FILES = 12;
const FILE_BYTES = 2_048;
/** Keeps the time of a restore apart from the changes before and after it. */
const APART_MS = 50;

/** Writes a tree, damages it, and restores it, in turn from a snapshot and as of a time. */
export class RestoreDrill {
  restores = 0;

  constructor(
    private readonly volume: string,
    private readonly retrier: Retrier,
    private readonly rng: Rng,
  ) {}

  async round(): Promise<void> {
    const { retrier } = this;
    const name = `site-${this.restores + 1}`;
    const files = new Map(
      Array.from({ length: FILES }, (_, at) => [`file-${at}`, contentOf(`${name}.${at}`, FILE_BYTES)]),
    );
    const steps = [...files].map(([file, data]) => ({ action: "write" as const, path: `${SITE}/${file}`, data }));
    await retrier.call(SITE, (client, signal) => client.transaction(steps, { requestId: `${name}.write`, signal }));
    const hasSnapshot = this.restores % 2 === 0;
    if (hasSnapshot)
      await retrier.call(SITE, (client, signal) => client.snapshots.create(SITE, name, { requestId: name, signal }));
    await sleep(APART_MS);
    const asOf = hasSnapshot ? { snapshot: name } : new Date();
    await sleep(APART_MS);
    await this.damage(name);
    await retrier.call(SITE, async (client, signal) => {
      const options = { tree: true, asOf, deleteExtra: true, requestId: `${name}.restore`, signal };
      await client.waitForRestore((await client.startRestore(SITE, options)).restoreId, { signal });
    });
    await this.compare(name, files);
    if (hasSnapshot)
      await retrier.call(SITE, (client, signal) =>
        client.snapshots.delete(name, { signal }).catch((error: unknown) => {
          // An attempt whose answer was lost has deleted it.
          if (!isReason(error, "BACKUP_VERSION")) throw error;
        }),
      );
    this.restores += 1;
  }

  /** A caller replaces, deletes and adds a file. Another program replaces one and deletes one. */
  private async damage(name: string): Promise<void> {
    const first = this.rng.below(FILES);
    const pathOf = (at: number): string => `${SITE}/file-${(first + at) % FILES}`;
    const steps = [
      { action: "write", path: pathOf(0), data: "damaged" },
      { action: "remove", path: pathOf(1) },
      { action: "write", path: `${SITE}/extra`, data: "extra" },
    ] as const;
    const requestId = `${name}.damage`;
    await this.retrier.call(SITE, (client, signal) => client.transaction(steps, { requestId, signal }));
    const draft = `${this.volume}.damage`;
    await writeFile(draft, "damaged from outside");
    await rename(draft, join(this.volume, pathOf(2)));
    await unlink(join(this.volume, pathOf(3)));
  }

  private async compare(name: string, files: ReadonlyMap<string, Uint8Array>): Promise<void> {
    const onDisk = await snapshotTree(join(this.volume, SITE));
    for (const file of new Set([...files.keys(), ...onDisk.keys()])) {
      const bytes = files.get(file);
      const [due, found] = [bytes && sha256Of(bytes), onDisk.get(file)?.sha256];
      if (due !== found) throw Violation.at(`${SITE}/${file}`, `${name} has ${due ?? "nothing"}`, found ?? "nothing");
    }
  }
}
