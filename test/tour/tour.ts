/** One tour of the whole product, as a user works with it. README.md says how to add to it. */

import type { TestContext } from "node:test";
import { inspect } from "node:util";
import type { SharedVolume } from "../network/shared-volume.js";
import { Cleanup } from "../support/cleanup.js";
import { CELLS, type Cell, type CellName, sharedCell } from "./cell.js";
import { access, checks, revocation, tokens } from "./chapters/access.js";
import { agents } from "./chapters/agents.js";
import { archives } from "./chapters/archives.js";
import { captures } from "./chapters/captures.js";
import { files } from "./chapters/files.js";
import { history } from "./chapters/history.js";
import { locks } from "./chapters/locks.js";
import { maintenance } from "./chapters/maintenance.js";
import { mirror } from "./chapters/mirror.js";
import { monitoring, verification } from "./chapters/monitoring.js";
import { owners } from "./chapters/owners.js";
import { rescue } from "./chapters/rescue.js";
import { restores } from "./chapters/restores.js";
import { snapshots } from "./chapters/snapshots.js";
import { trees } from "./chapters/trees.js";
import { completeness } from "./completeness.js";
import { makeSamples } from "./samples.js";
import { Stage } from "./stage.js";
import { type Chapter, StepContext } from "./step-context.js";
import { Writers } from "./writers.js";

/** The chapters that run beside the writers, in their order. */
const CHAPTERS: readonly Chapter[] = [
  checks,
  access,
  files,
  trees,
  captures,
  history,
  snapshots,
  restores,
  archives,
  locks,
  agents,
  owners,
  mirror,
  revocation,
  verification,
  monitoring,
];

/** What two hosts do every day. These chapters need none of the others. */
const CORE: readonly Chapter[] = [checks, files, trees, restores, locks, verification];

/** A step has many commands, each with a limit of its own. */
const STEP_MS_MAX = 900_000;

/** Runs one step and records whether it fails. It does not throw, so that one tour shows all faults. */
export type Check = (title: string, step: () => Promise<void>) => Promise<unknown>;

export async function tour(cleanup: Cleanup, cell: Cell, check: Check): Promise<void> {
  // The chapters expect the modes that this mask gives.
  process.umask(0o022);
  const stage = await Stage.build(cleanup, cell);
  await makeSamples(stage);
  let stepCount = 0;
  const context = async (step: Chapter[string]) => visitOnce(stage, `${stage.home}/step-${stepCount++}`, step);
  const go = async (chapter: Chapter): Promise<void> => {
    for (const [title, step] of Object.entries(chapter)) await check(title, () => context(step));
  };
  const writers = new Writers();

  await context(tokens);
  await stage.startReplicas();
  await writers.start(stage);
  if (cell.isTight && !cell.isBrief) await go(rescue);
  for (const chapter of cell.isCore ? CORE : CHAPTERS) await go(chapter);
  await go({ "the steady writers have met no error, and all their changes are there": (each) => writers.judge(each) });
  if (cell.isCore) return;
  await go(maintenance);
  await go(completeness);
}

/** The tour with a replica on each mount of a network volume. */
export async function tourOn(volume: SharedVolume, options: Omit<Cell, "mounts">, check: Check): Promise<void> {
  const cleanup = new Cleanup();
  try {
    await tour(cleanup, await sharedCell(volume, options), check);
  } finally {
    await cleanup.end();
  }
}

/** The tour as a test, with a subtest for each step. */
export async function testTour(t: TestContext, cell: CellName, more: Partial<Cell> = {}): Promise<void> {
  const cleanup = Cleanup.of(t);
  const wanted = new RegExp(process.env.SAFEFILE_TEST_TOUR_STEPS ?? "");
  const check: Check = async (title, step) => wanted.test(title) && t.test(title, { timeout: STEP_MS_MAX }, step);
  await tour(cleanup, { ...(await CELLS[cell](cleanup)), ...more }, check);
}

/** Adds to a failure what a person needs to understand it. */
async function visitOnce(stage: Stage, local: string, step: Chapter[string]): Promise<void> {
  const startMs = Date.now();
  await stage.makeDirectory(local);
  const context = new StepContext(stage, local);
  try {
    await step(context);
  } catch (error) {
    const warnings = stage.warnings(startMs).join("\n") || "none";
    const what = error instanceof Error && error.name === "AssertionError" ? error.stack : inspect(error);
    throw new Error(`${what}\n\nThe last commands:\n${context.transcript()}\n\nWarnings of the replicas:\n${warnings}`);
  } finally {
    await context.end();
  }
}
