/** Makes reads of a local volume in this process fail with EIO. As on a disk, a bad sector stays with its inode. */
import fs from "node:fs";
import { pool } from "../../services/volume/pool.js";
import { thread } from "../../services/volume/thread/thread.js";

const SECTOR_BYTES = 4096;

interface BadRange {
  /** Keeps the inode's number from being used again. */
  readonly fd: number;
  readonly from: number;
  readonly to: number;
  readonly fails: () => boolean;
  readonly code: string;
}

const ranges = new Map<string, BadRange>();
let failsAnywhere: ((file: string) => boolean) | undefined;
const keyOf = (stats: fs.Stats | undefined): string => `${stats?.dev} ${stats?.ino}`;

/** Fails the reads of a range for as long as `fails` says so. The bytes stay. */
export function failReads(
  file: string,
  { from = 0, to = Infinity, fails = (): boolean => true, code = "EIO" } = {},
): void {
  const fd = fs.openSync(file, "r");
  ranges.set(keyOf(fs.fstatSync(fd)), { fd, from, to, fails, code });
}

/** Asks `fails` before each read of any file, also of those that are made later. */
export function failReadsWhere(fails: (file: string) => boolean): void {
  failsAnywhere = fails;
}

/** Destroys the sector at `offset` for good. It is overwritten, too, so that no other kind of read finds its bytes. */
export function makeUnreadable(file: string, offset: number): void {
  const bytes = fs.readFileSync(file);
  const from = offset - (offset % SECTOR_BYTES);
  const to = Math.min(bytes.length, from + SECTOR_BYTES);
  fs.writeFileSync(file, bytes.fill(0xaa, from, to), { flag: "r+" });
  failReads(file, { from, to });
}

export function forgetBadSectors(): void {
  for (const { fd } of ranges.values()) fs.closeSync(fd);
  ranges.clear();
  failsAnywhere = undefined;
}

/** The names below `directory` of the files that have a bad range. */
export const unreadableIn = (directory: string): string[] =>
  fs.globSync("**", { cwd: directory }).filter((name) => ranges.has(keyOf(statOf(`${directory}/${name}`))));

const statOf = (file: string | number) =>
  typeof file === "number" ? fs.fstatSync(file) : fs.statSync(file, { throwIfNoEntry: false });

/** The service names files through the descriptors of their directories. */
const pathOf = (file: string | number): string =>
  (typeof file === "number" ? `/proc/self/fd/${file}` : file).replace(/^\/proc\/self\/fd\/\d+/, (link) =>
    fs.readlinkSync(link),
  );

const readError = (code: string) => Object.assign(new Error(`${code}: i/o error, read`), { code });

function assertReadable(file: string | number, position: number, sizeBytes: number): void {
  if (failsAnywhere?.(pathOf(file))) throw readError("EIO");
  const range = ranges.size > 0 && ranges.get(keyOf(statOf(file)));
  if (range && position < range.to && range.from < position + sizeBytes && range.fails()) throw readError(range.code);
}

for (const calls of [pool, thread]) {
  const { read, readPiece } = calls;
  calls.read = async (fd, into, position) => {
    assertReadable(fd, position, into.length);
    return await read(fd, into, position);
  };
  calls.readPiece = async (file, sizeBytes, position) => {
    assertReadable(file, position, sizeBytes);
    return await readPiece(file, sizeBytes, position);
  };
}
