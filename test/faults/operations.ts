import { rm, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import type { SafefileClient } from "@safefile/client";
import type { Tier } from "../../scripts/test/tiers.js";
import { contentOf } from "../crash/content.js";
import { sampleOf } from "../support/seed.js";
import { bytesOf, type Held, link } from "./held.js";
import type { Site } from "./site.js";

/** A change that the tests interrupt at every file-system call it makes. */
export interface Operation {
  readonly name: string;
  /**
   * What is there before and after, by names in the operation's directory. A name that is missing in `after` does not
   * change.
   */
  readonly before: Readonly<Record<string, Held>>;
  readonly after: Readonly<Record<string, Held>>;
  /** Turns a revision with other content into `before`. Without it, `before` itself is written. */
  readonly prepare?: (site: Site, directory: string) => Promise<void>;
  /** Whether the undisturbed change must leave `f` the same file. */
  readonly keepsInode?: true;
  readonly act: (client: SafefileClient, directory: string, requestId: string) => Promise<unknown>;
}

const SMALL = 300;
/** Larger than inlineBytesMax, so the content is stored as an object. */
const LARGE = 200_000;
/** Nearly the largest content that one record holds inline. */
const INLINE = 65_000;

const file = (name: string, sizeBytes: number): Held => ({
  bytes: contentOf(name, sizeBytes),
  mode: 0o640,
  kept: true,
});
/** A file that the service creates, without the attributes that `prepare` gives. */
const made = (name: string, sizeBytes: number): Held => ({
  bytes: contentOf(name, sizeBytes),
  mode: 0o644,
  kept: false,
});

const old = { f: file("old", SMALL) };
const fresh = { f: file("fresh", SMALL) };
const large = { f: file("large", LARGE) };
const none = { f: "nothing" } as const;

const write =
  (to: Held, name = "f", options: { ifRevision?: number } = {}): Operation["act"] =>
  (client, directory, requestId) =>
    client.write(`${directory}/${name}`, bytesOf(to), { requestId, ...options });
const remove: Operation["act"] = (client, directory, requestId) => client.remove(`${directory}/f`, { requestId });
const outside =
  (held: Held): NonNullable<Operation["prepare"]> =>
  (site, directory) =>
    writeFile(path.join(site.volume, directory, "f"), bytesOf(held));

const changed = (held: Held, change: Partial<Exclude<Held, string>>): Held => ({
  ...(held as Exclude<Held, string>),
  ...change,
});
const more = contentOf("more", SMALL);

/** One line for each operation. */
export const OPERATIONS: readonly Operation[] = [
  { name: "overwrite", before: old, after: fresh, act: write(fresh.f) },
  { name: "create", before: none, after: { f: made("new", SMALL) }, act: write(made("new", SMALL)) },
  {
    name: "create only",
    before: none,
    after: { f: made("new", SMALL) },
    act: write(made("new", SMALL), "f", { ifRevision: 0 }),
  },
  { name: "overwrite by a large content", before: old, after: large, act: write(large.f) },
  { name: "overwrite a large content", before: large, after: fresh, act: write(fresh.f) },
  {
    name: "upload",
    before: old,
    after: large,
    act: (client, directory, requestId) => client.upload(`${directory}/f`, bytesOf(large.f), { requestId }),
  },
  { name: "delete", before: old, after: none, act: remove },
  {
    name: "rollback",
    before: fresh,
    after: { f: file("outside", SMALL) },
    act: (client, directory, requestId) => client.rollback(`${directory}/f`, 1, { requestId }),
  },
  {
    name: "overwrite a change from outside",
    before: { f: file("changed", SMALL) },
    after: fresh,
    prepare: outside(file("changed", SMALL)),
    act: write(fresh.f),
  },
  {
    name: "overwrite a large change from outside",
    before: { f: file("changed", LARGE) },
    after: fresh,
    prepare: outside(file("changed", LARGE)),
    act: write(fresh.f),
  },
  {
    name: "delete a change from outside",
    before: { f: file("changed", SMALL) },
    after: none,
    prepare: outside(file("changed", SMALL)),
    act: remove,
  },
  {
    name: "write into new directories",
    before: { "a/b/f": "nothing" },
    after: { "a/b/f": made("new", SMALL) },
    act: write(made("new", SMALL), "a/b/f"),
  },
  {
    name: "write what makes the journal grow",
    before: old,
    after: { f: file("inline", INLINE) },
    act: write(file("inline", INLINE)),
  },
  {
    name: "append",
    before: old,
    after: { f: changed(old.f, { bytes: Buffer.concat([bytesOf(old.f), more]) }) },
    act: (client, directory, requestId) => client.append(`${directory}/f`, more, { requestId }),
  },
  {
    name: "patch a large content",
    before: large,
    after: { f: changed(large.f, { bytes: Buffer.concat([more, bytesOf(large.f).subarray(10)]) }) },
    act: (client, directory, requestId) =>
      client.patch(`${directory}/f`, [{ offset: 0, length: 10, data: more }], { requestId }),
  },
  {
    name: "set attributes",
    before: old,
    after: { f: changed(old.f, { mode: 0o600 }) },
    act: (client, directory, requestId) => client.setAttributes(`${directory}/f`, { mode: 0o600, requestId }),
  },
  {
    name: "move",
    before: { f: old.f, g: "nothing" },
    after: { f: "nothing", g: old.f },
    act: (client, directory, requestId) => client.move(`${directory}/f`, `${directory}/g`, { requestId }),
  },
  {
    name: "copy",
    before: { f: old.f, g: "nothing" },
    after: { f: old.f, g: old.f },
    act: (client, directory, requestId) => client.copy(`${directory}/f`, `${directory}/g`, { requestId }),
  },
  {
    name: "a transaction",
    before: { f: old.f, g: "nothing", h: fresh.f },
    after: { f: fresh.f, g: made("new", LARGE), h: "nothing" },
    act: (client, directory, requestId) =>
      client.transaction(
        (tx) =>
          tx
            .write(`${directory}/f`, bytesOf(fresh.f))
            .write(`${directory}/g`, contentOf("new", LARGE))
            .remove(`${directory}/h`),
        { requestId },
      ),
  },
  {
    name: "make a directory",
    before: { d: "nothing" },
    after: { d: "directory" },
    act: (client, directory, requestId) => client.makeDirectory(`${directory}/d`, { requestId }),
  },
  {
    name: "move a directory",
    before: { "d/f": old.f, "d/g": fresh.f, "e/f": "nothing", "e/g": "nothing" },
    after: { "d/f": "nothing", "d/g": "nothing", "e/f": old.f, "e/g": fresh.f },
    act: (client, directory, requestId) => client.move(`${directory}/d`, `${directory}/e`, { requestId }),
  },
  {
    name: "delete a directory",
    before: { "d/f": old.f, "d/e/g": fresh.f },
    after: { "d/f": "nothing", "d/e/g": "nothing" },
    act: (client, directory, requestId) => client.remove(`${directory}/d`, { recursive: true, requestId }),
  },
  {
    name: "replace a link from outside",
    before: { f: link("outside") },
    after: { f: link("new") },
    prepare: async ({ volume }, directory) => {
      await rm(path.join(volume, directory, "f"));
      await symlink("outside", path.join(volume, directory, "f"));
    },
    act: (client, directory, requestId) => client.link(`${directory}/f`, "new", { requestId }),
  },
  {
    name: "append in place",
    before: old,
    after: { f: changed(old.f, { bytes: Buffer.concat([bytesOf(old.f), more]) }) },
    keepsInode: true,
    act: (client, directory, requestId) => client.append(`${directory}/f`, more, { requestId, inPlace: true }),
  },
];

/** The operations whose fault points CI tries at each commit. */
const TIERS: Readonly<Record<string, Tier>> = { overwrite: "fast", "a transaction": "slow" };
/** CI also tries one of these, and one in so many of the other operations. The release tier has the rest. */
const COMMON = ["create", "delete", "append in place"];
const SAMPLE = 9;
const SAMPLED = [
  ...sampleOf(
    OPERATIONS.filter(({ name }) => COMMON.includes(name)),
    COMMON.length,
  ),
  ...sampleOf(
    OPERATIONS.filter(({ name }) => !(name in TIERS || COMMON.includes(name))),
    SAMPLE,
  ),
];
const tierOf = (operation: Operation): Tier =>
  TIERS[operation.name] ?? (SAMPLED.includes(operation) ? "slow" : "release");

/** All operations or those of a tier, and of them those that SAFEFILE_TEST_OPERATIONS names, separated by commas. */
export function chosen(tier?: Tier): readonly Operation[] {
  const names = process.env.SAFEFILE_TEST_OPERATIONS?.split(",");
  const found = OPERATIONS.filter(({ name }) => names?.includes(name) ?? true);
  if (found.length === 0) throw new Error(`there is no operation called ${names}`);
  return found.filter((operation) => tier === undefined || tierOf(operation) === tier);
}
