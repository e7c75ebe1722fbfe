import { spawn } from "node:child_process";
import { once } from "node:events";
import { Readable } from "node:stream";
import { CliError, EXIT } from "./failure.js";

/** Compression formats that the service does not read, by magic number. As in tar, an external program unpacks them. */
const PROGRAMS = [
  { program: "xz", start: /^fd377a585a00/ },
  // "BZh", the block size, and the mark of the first block.
  { program: "bzip2", start: /^425a683[1-9]314159265359/ },
  { program: "lzip", start: /^4c5a495001/ },
];
const START_BYTES = 10;

/** Yields an archive, decompressed if necessary. Throws if that fails, so that no truncated archive is imported. */
export async function* decompressedLocally(chunks: AsyncGenerator<Uint8Array>): AsyncGenerator<Uint8Array> {
  let first = Buffer.alloc(0);
  while (first.length < START_BYTES) {
    const next = await chunks.next();
    if (next.done) break;
    first = Buffer.concat([first, next.value]);
  }
  const all = (async function* () {
    yield first;
    yield* chunks;
  })();
  const program = PROGRAMS.find(({ start }) => start.test(first.toString("hex", 0, START_BYTES)))?.program;
  yield* program ? through(program, all) : all;
}

async function* through(program: string, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const child = spawn(program, ["-dc"], { stdio: ["pipe", "pipe", "inherit"] });
  await once(child, "spawn").catch(() => {
    throw new CliError(`the archive needs the program ${program}; nothing was changed, install it`, EXIT.failed);
  });
  const ended = once(child, "close");
  const source = Readable.from(chunks).on("error", (error) => child.stdout.destroy(error));
  // Ignore write errors: the program may exit before it has read all input, and its exit code is checked below.
  source.pipe(child.stdin.on("error", () => undefined));
  try {
    yield* child.stdout;
    if ((await ended)[0] !== 0)
      throw new CliError(`${program} cannot unpack the archive; nothing was changed`, EXIT.failed);
  } finally {
    source.destroy();
    child.kill();
  }
}
