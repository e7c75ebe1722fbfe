import { mkdirSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { SafeOperationError } from "../../services/errors/index.js";
import { BLOCK_BYTES } from "../../services/model/pax.js";
import { Reception } from "../../services/restore/tar/reception.js";
import { ImportSpool } from "../../services/restore/tar/spool.js";
import { Spill } from "../../services/volume/spill/spill.js";
import type { Handle, Volume } from "../../services/volume/volume.js";
import { tar } from "../restore/tar/archives.js";
import { tempDir } from "../support/cli.js";
import { type FuzzTarget, mutated } from "./target.js";

const WORDS = [
  ..."0125DLKSVgx/\n=,",
  "..",
  "-1",
  "99999999999999999999",
  "77777777777",
  "size=",
  "GNU.sparse.map=",
  "%",
];
const FIXED = ["--mtime=@1000000000", "--owner=0", "--group=0", "--sort=name", "-b1"];
const PAX = ["--format=pax", "--pax-option=delete=atime,delete=ctime,exthdr.name=x"];

/** Imports archives as far as their spool. Most changed headers get their checksum back, or little would pass it. */
export const tarTarget: FuzzTarget = async (cleanup) => {
  const tree = await tempDir(cleanup);
  mkdirSync(`${tree}/d/${"long".repeat(30)}`, { recursive: true });
  writeFileSync(`${tree}/d/größe`, "text");
  writeFileSync(`${tree}/d/holes`, "start");
  truncateSync(`${tree}/d/holes`, 20_000);
  symlinkSync("größe", `${tree}/d/link`);
  const formats = [["--format=gnu"], ...["0.0", "0.1", "1.0"].map((each) => [...PAX, `--sparse-version=${each}`])];
  const archives = formats.map((format) => tar(tree, ["cS", ...FIXED, ...format, "d", "d/größe"]));
  return async (rng) => {
    let bytes = mutated(rng, rng.of(archives), WORDS);
    if (rng.chance(0.9)) repairChecksums(bytes);
    if (rng.chance(0.1)) bytes = rng.of([gzipSync, zstdCompressSync])(bytes);
    if (rng.chance(0.05)) bytes = mutated(rng, bytes);
    const cutAt = rng.below(bytes.length + 1);
    const chunks = (async function* () {
      yield* [bytes.subarray(0, cutAt), bytes.subarray(cutAt)];
    })();
    const request = { path: "" as const, stripComponents: rng.below(2), allowIncomplete: rng.chance(0.9) };
    try {
      // So few entries never reach the volume.
      const reception = new Reception(request, new ImportSpool(inMemory()), 1_000_000, new Spill({} as Volume));
      await reception.receive(chunks, new AbortController().signal);
      return "taken";
    } catch (error) {
      if (!(error instanceof SafeOperationError) || error.reason === "INTERNAL") throw error;
      return "refused";
    }
  };
};

function repairChecksums(bytes: Buffer): void {
  for (let at = 0; at + BLOCK_BYTES <= bytes.length; at += BLOCK_BYTES) {
    const block = bytes.subarray(at, at + BLOCK_BYTES);
    if (block.toString("latin1", 257, 262) !== "ustar") continue;
    const sum = block.fill(" ", 148, 156).reduce((all, byte) => all + byte, 0);
    block.write(`${sum.toString(8).padStart(6, "0")}\0`, 148);
  }
}

function inMemory(): Handle {
  let file = Buffer.alloc(0);
  const truncate = async (sizeBytes: number) => {
    file = Buffer.concat([file], sizeBytes);
  };
  const handle: Partial<Handle> = {
    truncate,
    async write(bytes, position) {
      if (position + bytes.length > file.length) await truncate(position + bytes.length);
      file.set(bytes, position);
    },
    read: async (into, position) => file.copy(into, 0, position),
    sync: async () => undefined,
  };
  return handle as Handle;
}
