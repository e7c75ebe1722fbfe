/** The kinds of file below `.safefile/`, and what may happen to one. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { FilePath } from "../../../services/model/paths/path.js";
import { pathHash } from "../../../services/model/paths/path.js";
import { makeUnreadable } from "../bad-sectors.js";
import { storeOf } from "./site.js";
import type { Template } from "./template.js";

const ID = "[0-9A-Z]{26}";
const OPERATION = `${ID}\\.[0-9]+`;
const batonOf = (name: string): string => `batons/.*${pathHash(name as FilePath)}.*`;

/** Each case damages the first and the last file of its kind in turn, or with `isAll` all of them at once. */
export const KINDS: Readonly<Record<string, { readonly names: string; readonly isAll?: true }>> = {
  format: { names: "format" },
  manifest: { names: `history/manifests/[0-9]+\\.${OPERATION}` },
  "both manifests": { names: "history/manifests/.*", isAll: true },
  "baton of the history": { names: "history/baton\\..*" },
  witness: { names: "witness\\.[0-9]+" },
  pack: { names: `history/packs/[0-9]+\\.${OPERATION}` },
  "head table": { names: "history/packs/.*\\.heads" },
  "table of snapshots": { names: `history/catalog/[0-9]+\\.${OPERATION}\\.[0-9]+` },
  "both tables of snapshots": { names: "history/catalog/.*", isAll: true },
  "content pack": { names: `history/contents/[0-9]{2}/${OPERATION}\\.[0-9]+` },
  segment: { names: `journal/${ID}/[0-9]+\\.log` },
  checkpoint: { names: `checkpoints/${ID}` },
  object: { names: `objects/[0-9]{2}/${OPERATION}\\.[0-9]+` },
  "sealed object": { names: `objects/[0-9]{2}/${OPERATION}\\.[0-9]+\\.pack` },
  baton: { names: batonOf("hot/a") },
  "all batons": { names: "batons/.*", isAll: true },
  member: { names: `(incarnations|members)/${ID}` },
  closed: { names: `closed/${ID}` },
  generation: { names: "generations/.*" },
  lock: { names: "locks/[^.]+\\.[0-9]+" },
  "term or break of a lock": { names: "locks/[^.]+\\.[0-9]+\\..*", isAll: true },
  incident: { names: "incidents/.*" },
  audit: { names: "audit/.*\\.log" },
  job: { names: "restores/.*", isAll: true },
  verification: { names: "verification" },
  report: { names: "reports/.*", isAll: true },
  clock: { names: "clock/.*", isAll: true },
  redis: { names: "redis/.*", isAll: true },
  reserve: { names: "reserve.*", isAll: true },
};

/** What a replica that is killed may have under way for a moment. Recovery removes it. */
const DRAFTS = new RegExp(`^(staging/${ID}/checkpoint\\.[0-9]+|fenced/${ID}\\.probe)$`);

export const filesOf = (kind: string, names: Iterable<string>): string[] =>
  [...names].filter((name) => new RegExp(`^${KINDS[kind]?.names}$`).test(name));

export const isKnown = (name: string): boolean =>
  DRAFTS.test(name) || Object.keys(KINDS).some((kind) => filesOf(kind, [name]).length > 0);

/** Journals end in zeros, whose damage would prove little. */
const middleOf = (bytes: Buffer): number => Math.floor((bytes.findLastIndex((byte) => byte !== 0) + 1) / 2);

const edit = (change: (bytes: Buffer) => Buffer) => (file: string) => {
  const bytes = readFileSync(file);
  if (bytes.length > 0) writeFileSync(file, change(bytes));
};

/** The kind and the template are for the damage that needs a backup. */
export const DAMAGES: Readonly<Record<string, (file: string, kind: string, template: Template) => void>> = {
  "a flipped byte": edit((bytes) => bytes.with(middleOf(bytes), bytes[middleOf(bytes)]! ^ 4) as Buffer),
  "a zeroed block": edit((bytes) => {
    const start = middleOf(bytes) - (middleOf(bytes) % 4096);
    return bytes.fill(0, start, Math.min(bytes.length, start + 4096));
  }),
  "an unreadable block": (file) => {
    if (statSync(file).size > 0) makeUnreadable(file, middleOf(readFileSync(file)));
  },
  "cut short": (file) => truncateSync(file, middleOf(readFileSync(file))),
  deleted: (file) => rmSync(file),
  "an older copy": (file, kind, template) => {
    const control = path.join(template.site.root, ".safefile");
    const name = path.relative(control, file);
    for (const backup of template.backups) {
      const older = storeOf(backup);
      // Some files get another name with each change.
      const renamed = filesOf(kind, older.keys()).filter(
        (each) => !template.store.has(each) && path.dirname(each) === path.dirname(name),
      );
      const back = older.has(name) ? (older.get(name) === template.store.get(name) ? [] : [name]) : renamed;
      if (back.length === 0) continue;
      rmSync(file);
      for (const each of back) cpSync(path.join(backup, ".safefile", each), path.join(control, each));
      return;
    }
    // A file that never changes can only be mixed up with another one.
    const other = filesOf(kind, template.store.keys()).find((each) => each !== name);
    if (other && existsSync(path.join(control, other))) cpSync(path.join(control, other), file);
  },
};

const run = (program: string, ...args: string[]): void => void execFileSync(program, args);

/** Accidents that meet many files at once. */
export const ACCIDENTS: Readonly<Record<string, (root: string, template: Template) => void>> = {
  "find -empty -delete": (root) => run("find", root, "-empty", "-delete"),
  "find -mtime +7 -delete": (root) =>
    run("find", root, "-mtime", "+7", "(", "-type", "f", "-o", "-empty", ")", "-delete"),
  "rsync -am": (root) => {
    run("rsync", "-am", `${root}/`, `${root}.copy`);
    rmSync(root, { recursive: true });
    run("mv", `${root}.copy`, root);
  },
  "manifests from a backup": (root, { backups }) => {
    run(
      "find",
      `${root}/.safefile/history`,
      "-type",
      "f",
      "!",
      "-path",
      "*/packs/*",
      "!",
      "-path",
      "*/contents/*",
      "-delete",
    );
    run("cp", "-a", `${backups[1]}/.safefile/history`, `${root}/.safefile`);
  },
  "all but packs, journals and objects deleted": (root) => {
    const kept = ["history/packs/*[0-9]", "history/contents/*", "journal/*", "objects/*"].flatMap((each) => [
      "!",
      "-path",
      `*/${each}`,
    ]);
    run("find", `${root}/.safefile`, "-type", "f", ...kept, "-delete");
    run("find", `${root}/.safefile`, "-empty", "-delete");
  },
};

export const isDirectory = (file: string): boolean => statSync(file).isDirectory();
