/** The mistakes of the model of cold paths (test/model/cold/plants.ts) that have a place in the real code. */
import type { Plant } from "./plants.js";

const FILES = "services/storage/protocol/baton-files.js";
const BATONS = "services/storage/protocol/batons.js";
const BARRIER = "services/history/barrier.js";
const RETIREMENT = "services/history/retirement.js";

export const COLD_PATH_PLANTS: readonly Plant[] = [
  {
    name: "a birth leaves the files of its rivals",
    file: FILES,
    text: "name !== own && name.endsWith(hash)",
    planted: "false",
    suite: "cold races",
    says: /a second baton/,
  },
  {
    name: "a birth goes on in a directory that it has not made",
    file: FILES,
    text: "(await this.makeDirectory(hash)) &&",
    planted: "(await this.makeDirectory(hash), true) &&",
    suite: "cold races",
    says: /a second baton/,
  },
  {
    name: "two blank batons have the same name",
    file: BATONS,
    text: "blankId: () =>",
    planted: 'blankId: () => "same" ||',
    suite: "cold races",
    says: /the head is lost/,
  },
  {
    name: "the lane takes a cold path by a manifest that has been replaced",
    file: "services/storage/protocol/lane/enter.js",
    text: "await disk.stat(disk.control(cold.witness))",
    planted: "true",
    suite: "cold races",
    says: /the head is lost/,
  },
  {
    name: "a reader takes empty listings for a cold path",
    file: FILES,
    text: "await this.removeIfEmpty(hash).catch(() => look >= LOOKS_MAX)",
    planted: "look >= LOOKS_MAX",
    suite: "cold races",
    says: /an old head/,
  },
  {
    name: "a reader answers for a cold path from the manifest that it knows",
    file: "services/history/cold-heads.js",
    text: "return this.archive.manifests.current();",
    planted: "return Promise.resolve();",
    suite: "cold races",
    says: /an old head/,
  },
  {
    name: "a writer builds on a manifest that is not durable",
    file: "services/history/cold-heads.js",
    text: "manifests.durable()",
    planted: "manifests.current()",
    suite: "cold races",
    says: /the manifest is not durable/,
  },
  {
    name: "a baton is removed before the manifest with its head is durable",
    file: BARRIER,
    text: "archive.manifests.durable()",
    planted: "archive.manifests.current()",
    suite: "cold races",
    says: /the manifest is not durable/,
  },
  {
    name: "a barrier waits for checkpoints, but not for compaction",
    file: BARRIER,
    text: "if (!isPacked)",
    planted: "if (false)",
    suite: "cold races",
    says: /retired too early/,
  },
  {
    name: "a replay takes the head of a cold path for a witness",
    file: "services/storage/recovery/past.js",
    text: "if (baton.isCold)",
    planted: "if (false)",
    suite: "cold races",
    says: /an acknowledged revision is lost/,
  },
  {
    name: "a writer reads the manifest before it has a blank baton",
    file: FILES,
    text: "const blank = names?.find(",
    planted: `const early = await warming.headNow();
      warming = { ...warming, headNow: async () => early };
      const blank = names?.find(`,
    suite: "retirement",
    says: /not ok \d+ - I3: a writer that found a path cold/,
  },
  {
    name: "retirement does not raise the epoch floor",
    file: RETIREMENT,
    text: "Math.max(now.epochFloor ?? 0, highest)",
    planted: "now.epochFloor",
    suite: "retirement",
    says: /not ok \d+ - I3: fencing tokens grow/,
  },
  {
    name: "a baton is retired without a barrier",
    file: RETIREMENT,
    text: "if (held)",
    planted: "if (false)",
    suite: "retirement",
    says: /not ok \d+ - I1: no baton goes before/,
  },
  {
    name: "retirement removes whatever baton it finds, not the one that it noted",
    file: RETIREMENT,
    text: "for (const name of names)",
    planted: "for (const name of await this.list(directory))",
    suite: "retirement",
    says: /not ok \d+ - I1: no baton goes before/,
  },
  {
    name: "a replica notes a barrier while its earlier changes are at work",
    file: "services/storage/protocol/gate.js",
    text: "await this.earlier;",
    planted: "",
    suite: "cold races",
    says: /noted too early/,
  },
];
