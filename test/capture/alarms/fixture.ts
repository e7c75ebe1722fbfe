/** A core with alarms, whose clock a test can move forward. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import type { TestContext } from "node:test";
import { Alarms } from "../../../services/capture/alarms/alarms.js";
import { CaptureGuard } from "../../../services/capture/alarms/capture-guard.js";
import { LossFiles } from "../../../services/capture/engine/loss-files.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { Incidents } from "../../../services/monitoring/incidents/incidents.js";
import { Ledger } from "../../../services/monitoring/incidents/ledger.js";
import type { RestoreRequest } from "../../../services/restore/request.js";
import { allSnapshots } from "../../history/catalog/fixture.js";
import { restorerOf } from "../../restore/space/restorer.js";
import { type CoreOptions, World } from "../../support/core.js";
import { all, settle } from "../engine/fixture.js";

export const DAY_MS = 86_400_000;

export async function alarmFixture(
  t: TestContext,
  alarmFilesMin: number,
  options: CoreOptions = { isUnwrapped: true },
  volume?: string,
) {
  const started = await World.start(t);
  const world = volume ? started.on(volume) : started;
  const { root } = world;
  const core = await world.core(options);
  const files = new LossFiles(core.volume);
  const incidents = new Incidents(new Ledger(core.volume, 1_000), { incidentsPerMinuteMax: 10 }, assert.ifError);
  const alarms = new Alarms(core, incidents, files, () => undefined);
  let restore: ReturnType<typeof restorerOf> | undefined;
  const clock = { aheadMs: 0 };
  const wallMs = () => Date.now() + clock.aheadMs;
  const limits = { alarmPercent: 20, alarmFilesMin };
  const captureGuard = new CaptureGuard({ ...core, files, alarms, limits, wallMs }, { overlapping: async () => [] });

  const shell = (tree: string, script: string): void =>
    void execFileSync("bash", ["-ec", `mkdir -p ${tree}; cd ${tree}; ${script}`], { cwd: root, stdio: "pipe" });

  /** Runs `script` in the tree, then captures it. */
  async function capture(tree: string, script = "", more: Partial<Parameters<CaptureGuard["capture"]>[0]> = {}) {
    if (script) shell(tree, script);
    await settle(root);
    return await captureGuard.capture({ tree: tree as FilePath, ...more });
  }

  /** The open ones, oldest first. */
  const alarmsOf = async (tree: string) =>
    (await incidents.ledger.all())
      .flatMap(({ incident: { id, path, message, alarm, resolveTimeMs } }) =>
        alarm && path === tree && resolveTimeMs === undefined ? { id, message, ...alarm } : [],
      )
      .reverse();

  async function contentIn(name: string, path: string): Promise<Buffer | undefined> {
    const snapshot = (await allSnapshots(core.history)).find((each) => each.name === name)!;
    const revision = await core.revisions.numberIn(snapshot, path as FilePath);
    const content = revision > 0 && (await core.revisions.find(path as FilePath, revision)).content;
    return content ? Buffer.concat(await all(core.store.read(content))) : undefined;
  }

  /** Runs the command of the alarm whose good state has this name. */
  async function rescue(name: string, more: Partial<RestoreRequest> = {}) {
    const good = (await allSnapshots(core.history)).find((each) => each.name === name)!;
    const others = (await alarms.scopesAt(good.path)).filter((each) => each.good.id !== good.id);
    const plain = { deleteExtra: false, keepTimes: true, makeRoom: false };
    restore ??= restorerOf(core);
    return await restore(good, { ...plain, rescue: await alarms.scopeOf(good), alarms: others, ...more });
  }

  return { root, core, rescue, alarms, captureGuard, clock, shell, capture, alarmsOf, contentIn };
}
