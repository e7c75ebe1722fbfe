import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { beginWriteBackSync, writeBackSync } from "../../services/volume/native.js";
import type { Figures } from "./job.js";

const GROUP = 16;
/** As many files as a restore has under way share a flush of the journal. */
const FLUSHED_TOGETHER = 256;

type File = readonly [name: string, bytes: Buffer];

/**
 * The calls that the commit protocol makes for new files, one after the other, with all contents in memory. It makes no
 * plan, reads no record, and has no index, audit trail or watcher.
 */
export function restoreBare(
  files: ReadonlyMap<string, Buffer>,
  root: string,
): Pick<Figures, "seconds" | "processorSeconds"> {
  const batonOf = (name: string): string => `${root}/batons/${hash("sha256", name).replace(/^(..)(..)/, "$1/$2/$1$2")}`;
  for (const name of files.keys()) {
    fs.mkdirSync(path.dirname(batonOf(name)), { recursive: true });
    fs.writeFileSync(`${batonOf(name)}.0`, "");
  }
  for (const name of ["staging", "committed"]) fs.mkdirSync(`${root}/${name}`);
  const journal = fs.openSync(`${root}/journal`, "wx");
  execFileSync("sync", ["-f", root]);
  const readBack = Buffer.alloc(Math.max(...[...files.values()].map(({ length }) => length)));
  const made = new Set<string>();

  const stage = (group: readonly File[], number: number): number[] => {
    fs.mkdirSync(`${root}/staging/${number}`);
    return group.map(([name, bytes], part) => {
      const parent = path.dirname(`${root}/live/${name}`);
      if (!made.has(parent)) fs.mkdirSync(parent, { recursive: true });
      made.add(parent);
      const fd = fs.openSync(`${root}/staging/${number}/${part}`, "wx+");
      const baton = batonOf(name);
      fs.renameSync(`${baton}.0`, `${baton}.1`);
      fs.lstatSync(`${root}/live/${name}`, { throwIfNoEntry: false });
      fs.writeSync(fd, bytes);
      beginWriteBackSync(fd);
      fs.futimesSync(fd, 1, 1);
      hash("sha256", readBack.subarray(0, fs.readSync(fd, readBack, 0, bytes.length, 0)));
      fs.fstatSync(fd);
      return fd;
    });
  };
  const publish = (group: readonly File[], number: number, fds: readonly number[]): void => {
    for (const fd of fds) writeBackSync(fd);
    fs.renameSync(`${root}/staging/${number}`, `${root}/committed/${number}`);
    for (const [part, [name]] of group.entries()) {
      fs.renameSync(`${root}/committed/${number}/${part}`, `${root}/live/${name}`);
      fs.fstatSync(fds[part] as number);
      const baton = batonOf(name);
      fs.renameSync(`${baton}.1`, `${baton}.2`);
      fs.closeSync(fds[part] as number);
    }
    fs.rmdirSync(`${root}/committed/${number}`);
  };

  const [startMs, before] = [performance.now(), process.cpuUsage()];
  for (const some of slices([...files], FLUSHED_TOGETHER)) {
    const groups = slices(some, GROUP);
    const staged = groups.map(stage);
    fs.writevSync(
      journal,
      some.map(([, bytes]) => bytes),
    );
    fs.fdatasyncSync(journal);
    for (const [number, group] of groups.entries()) publish(group, number, staged[number] ?? []);
  }
  fs.closeSync(journal);
  const { user, system } = process.cpuUsage(before);
  return { seconds: (performance.now() - startMs) / 1000, processorSeconds: (user + system) / 1e6 };
}

const slices = <Each>(all: readonly Each[], size: number): Each[][] =>
  Array.from({ length: Math.ceil(all.length / size) }, (_, at) => all.slice(at * size, (at + 1) * size));
