import { randomBytes } from "node:crypto";
import { chmod, copyFile, mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { onDisk } from "../../services/volume/on-disk.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import type { Stage } from "./stage.js";

const PACKAGE = path.dirname(fileURLToPath(import.meta.resolve("@grpc/grpc-js/package.json")));
const FILE_COUNT = 200;
/** More than one message carries, and no whole number of chunks. */
const LARGE_BYTES = 5 * 1024 * 1024 + 17;

export const ODD_NAME = `-odd name; $HOME 'é' "日本語" *.txt`;

/** Each by its spelling, with its mode. */
const FILES = {
  "index.html": 0o644,
  "run.sh": 0o755,
  "private.key": 0o600,
  [ODD_NAME]: 0o644,
  [`docs/${"long".repeat(60)}`]: 0o644,
  "docs/guide.md": 0o664,
  "docs/.snapshots/tab�09�bed": 0o644,
  "Fe�CC81�vrier/gr�FC�n": 0o644,
  "sealed/record.txt": 0o444,
  "sealed/inner/deep.txt": 0o444,
};
const LINKS = {
  latest: "docs/guide.md",
  "docs/up": "../sealed",
  dangling: "not/there",
  "sealed/alias": "record.txt",
  "li�E9�": "Fe�CC81�vrier/gr�FC�n",
};

/**
 * Makes the two local trees that the chapters copy. `small` has one of each kind of entry, among them the read-only
 * directory `sealed`. `large` also has the files of a real package in `lib`, and `video.bin`.
 */
export async function makeSamples({ home, cell }: Stage): Promise<void> {
  const small = `${home}/small`;
  const large = `${home}/large`;
  const made = async (name: string): Promise<string | Buffer> => {
    await mkdir(onDisk(path.dirname(name)), { recursive: true });
    return onDisk(name);
  };
  for (const top of [small, large]) {
    for (const [name, mode] of Object.entries(FILES)) {
      await writeFile(await made(`${top}/${name}`), `${name}\n`);
      await chmod(onDisk(`${top}/${name}`), mode);
    }
    for (const [name, target] of Object.entries(LINKS)) await symlink(onDisk(target), onDisk(`${top}/${name}`));
    await writeFile(`${top}/empty.txt`, "");
    await mkdir(`${top}/empty`, { mode: 0o750 });
    for (const name of ["sealed/inner", "sealed"]) await chmod(`${top}/${name}`, 0o555);
  }
  await writeFile(`${large}/video.bin`, randomBytes(LARGE_BYTES));
  const entries = await readdir(PACKAGE, { recursive: true, withFileTypes: true });
  const files = entries.filter((each) => each.isFile()).map((each) => path.join(each.parentPath, each.name));
  for (const source of files.sort().slice(0, cell.fileCount ?? FILE_COUNT))
    await copyFile(source, await made(`${large}/lib/${path.relative(PACKAGE, source)}`));
  giveToOrdinaryUser(small, large);
}
