/** The planner probes many paths in one batch. When a batch fails, only the path that is at fault may fail. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { collected } from "../../services/model/async/batches.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { FoundDirectories } from "../../services/past/found-directories.js";
import type { RestoreDependencies } from "../../services/restore/dependencies.js";
import type { RestoreIntents } from "../../services/restore/intents.js";
import type { RestoreJob } from "../../services/restore/job.js";
import { RestoreComparison } from "../../services/restore/plan/comparison.js";
import { HardLinks } from "../../services/restore/plan/hard-links.js";
import { HistoryDamagedError } from "../../services/storage/journal/packed.js";
import { Spill } from "../../services/volume/spill/spill.js";
import { ioError, World } from "../support/core.js";
import { selectionOf } from "./selection.js";

const BAD = "tree/b" as FilePath;
const PATHS = ["tree/a", BAD, "tree/c"];

/** A tree whose files are lost, and a function that plans to bring them back. */
async function lostFiles(t: TestContext) {
  const world = await World.start(t);
  const core = await world.core();
  for (const path of PATHS) await core.write(path, path);
  await core.announced();
  for (const path of PATHS) rmSync(`${world.root}/${path}`);
  const request = { path: "tree", tree: true, asOfMs: Date.now(), include: [], exclude: [], overwrite: "always" };
  const job = { request } as unknown as RestoreJob;
  const plan = async (): Promise<string[]> => {
    const selected = await collected(selectionOf(core, job.request).run());
    const dependencies = core as unknown as RestoreDependencies;
    const intents = { of: async () => ({ isLink: false }) } as unknown as RestoreIntents;
    const comparison = new RestoreComparison(
      dependencies,
      job,
      intents,
      new FoundDirectories(core),
      new HardLinks(new Spill(core.volume)),
      new AbortController().signal,
    );
    const steps = await comparison.stepsOf(selected);
    return steps.map(({ path, action, error }) => `${path} ${error?.reason ?? action}`).sort();
  };
  return { core, plan };
}

test("I9, I16: damage to the history of one path fails only that path of its batch", async (t) => {
  const { core, plan } = await lostFiles(t);
  const { revisions } = core;
  const head = revisions.head.bind(revisions);
  const headsOf = revisions.headsOf.bind(revisions);
  const damaged = () => Promise.reject(new HistoryDamagedError("a pack"));
  revisions.head = (path) => (path === BAD ? damaged() : head(path));
  revisions.headsOf = (paths) => (paths.includes(BAD) ? damaged() : headsOf(paths));
  assert.deepEqual(await plan(), ["tree/a RESTORED", "tree/b REVISION_CORRUPT", "tree/c RESTORED"]);
});

test("I16: a live file that cannot be looked at fails only that path of its batch", async (t) => {
  const { core, plan } = await lostFiles(t);
  const peekAll = core.files.peekAll.bind(core.files);
  core.files.peekAll = (paths) => (paths.includes(BAD) ? Promise.reject(ioError("EIO")) : peekAll(paths));
  assert.deepEqual(await plan(), ["tree/a RESTORED", "tree/b VOLUME_UNAVAILABLE", "tree/c RESTORED"]);
});
