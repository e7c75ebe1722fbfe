import { readFile } from "node:fs/promises";
import { errnoName } from "../../services/errors/index.js";
import { codeOf } from "../../services/volume/volume.js";
import { runCase } from "../../test/network/cases.js";
import type { SharedVolume } from "../../test/network/shared-volume.js";
import { HandLoop } from "../contenders/hand-loop.js";

const WRITES_MAX = 60;
/** On CephFS, readers that never pause can hold up a writer for a long time. */
const READ_MS_MAX = 10_000 * Number(process.env.SLOWNESS || 1);
const SIZE_BYTES = 4096;

/**
 * Counts what programs on both hosts get that read a file past the service, while the first host replaces it: by
 * Safefile, and by the loop that people write by hand. Returns a line for each writer and host.
 */
export function plainReaders(volume: SharedVolume): Promise<string[]> {
  return runCase(volume, async ({ one, roots }) => {
    const loop = new HandLoop(roots[0]);
    const writers = [
      { name: "Safefile", path: "d/file", write: (bytes: Buffer) => one.write("d/file", bytes) },
      { name: "by hand", path: "live/file", write: (bytes: Buffer) => loop.write("file", bytes) },
    ];
    const lines: string[] = [];
    for (const { name, path, write } of writers) {
      await write(Buffer.alloc(SIZE_BYTES, 1));
      const done = new AbortController();
      const reading = Promise.all(roots.map((root) => readUntil(`${root}/${path}`, done.signal)));
      const limit = setTimeout(() => done.abort(), READ_MS_MAX);
      let writes = 0;
      try {
        for (; writes < WRITES_MAX && !done.signal.aborted; writes++) await write(Buffer.alloc(SIZE_BYTES, writes + 2));
      } finally {
        clearTimeout(limit);
        done.abort();
      }
      const [same, other] = await reading;
      lines.push(`plain reads during ${writes} writes, ${name}: on that host ${same}; on the other ${other}`);
    }
    return lines;
  });
}

async function readUntil(file: string, done: AbortSignal): Promise<string> {
  const counts = new Map<string, number>();
  while (!done.aborted) {
    const got = await readFile(file).then(
      (bytes) => (bytes[0] && bytes.equals(Buffer.alloc(SIZE_BYTES, bytes[0])) ? "whole" : "not whole"),
      (error: unknown) => errnoName(codeOf(error) ?? ""),
    );
    counts.set(got, (counts.get(got) ?? 0) + 1);
  }
  return [...counts].map(([got, count]) => `${count} ${got}`).join(", ");
}
