/** What may happen between the commit of a large transaction and the end of its publication. */
import assert from "node:assert/strict";
import { cpSync, existsSync, linkSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { schema } from "../../services/config/config.js";
import type { Claims } from "../../services/history/claims/claims.js";
import type { OperationId } from "../../services/model/operation.js";
import { recoverVolume } from "../../services/replica/offline/recover-volume.js";
import { repairVolume } from "../../services/replica/offline/repair-volume.js";
import { ioError, startCore, type Tamper, toRemove, World } from "../support/core.js";
import { flush } from "../support/world.js";
import { checkRetry, checkWhole, deploy, prepare, submit } from "./scenario.js";

const REPLACED = "www/many/0/replaced-0";
const DELETED = "www/many/0/deleted-0";

/**
 * A deploy that has committed before the host's last start, and has published all but `REPLACED` and the deletions.
 * `onStaging` comes before its commit.
 */
async function halfPublished(t: TestContext, onStaging = (_root: string): void => undefined) {
  const world = await World.start(t);
  const { root } = world;
  let isDeploying = false;
  const tamper: Tamper = {
    makeLink(real, ...values) {
      onStaging(root);
      return real.makeLink(...values);
    },
    rename: (real, from, to) =>
      isDeploying && Reflect.get(to, "path") === REPLACED ? Promise.reject(ioError("EACCES")) : real.rename(from, to),
  };
  const owner = await startCore(root, world.redis.url, { tamper, bootId: "earlier" });
  await owner.replay.runIfNeeded();
  await prepare(owner);
  isDeploying = true;
  await assert.rejects(deploy(owner));
  await owner.close();
  const [operation] = readdirSync(path.join(root, ".safefile/trees")) as [OperationId];
  return { world, root, operation, workDir: path.join(root, ".safefile/trees", operation) };
}

/** Holds a publisher up, once. */
function gate() {
  const reached = Promise.withResolvers<void>();
  const opened = Promise.withResolvers<void>();
  const pass = (): Promise<void> => {
    reached.resolve();
    return opened.promise;
  };
  return { pass, reached: reached.promise, open: opened.resolve };
}

const keptIn = (root: string): string[] =>
  readdirSync(path.join(root, ".safefile/found"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => readFileSync(path.join(entry.parentPath, entry.name), "utf8"));

test("a claim that yields stops no other transaction", async (t) => {
  const core = await (await World.start(t)).core();
  await core.batons.cold.waiting();
  const claims = core.batons.cold.claims as Claims;
  const make = (tree: string, yields: boolean) => claims.make(core.incarnation.nextOperation(), [tree], yields);
  assert.deepEqual([await make("a/b", true), await make("a", true), await make("c", true)], [true, false, true]);
  assert.equal(await make("a", false), true);
});

test("I17: a deleted file that a power cut has left at both ends of its rename goes", async (t) => {
  const { world, root, operation, workDir } = await halfPublished(t);
  const steps: [string, number][] = JSON.parse(readFileSync(`${workDir}/gone.0`, "utf8").split("\n")[1] ?? "");
  linkSync(path.join(root, DELETED), `${workDir}/gone/${steps.find(([name]) => name === DELETED)?.[1]}`);
  const core = await world.core();
  await core.batons.cold.claims?.endAll(async (each) => each === operation);
  await checkWhole(core, true);
});

test("I1: `safefile-server recover` publishes the rest without Redis", async (t) => {
  const { world, root } = await halfPublished(t);
  await recoverVolume(schema.parse({ volumeRoot: root }));
  assert(!existsSync(path.join(root, DELETED)));
  const core = await world.core();
  await checkRetry(core, await checkWhole(core, true));
});

for (const mayLink of [true, false])
  test(`I4: two publishers keep what another program wrote, ${mayLink ? "by" : "without"} a hard link`, async (t) => {
    const { world, root } = await halfPublished(t);
    writeFileSync(path.join(root, REPLACED), "from outside");
    const slow = gate();
    const linking = (before?: () => Promise<void>): Tamper => ({
      async link(real, from, to) {
        if (!to.at.includes("/aside/")) return await real.link(from, to);
        await before?.();
        return mayLink ? await real.link(from, to) : Promise.reject(ioError("EPERM"));
      },
    });
    const late = (await world.core({ tamper: linking(slow.pass) })).batons.cold.claims?.endAll(async () => true);
    await slow.reached;
    // The slow one goes on when the fast one has put the new file there.
    const syncAll: Tamper["syncAll"] = async (real) => {
      slow.open();
      await late;
      await real.syncAll();
    };
    const fast = await world.core({ tamper: { ...linking(), syncAll } });
    await fast.batons.cold.claims?.endAll(async () => true);
    await checkWhole(fast, true);
    assert.deepEqual(keptIn(root), ["from outside"]);
  });

test("I3: a publisher that wakes late does not bring a removed directory back", async (t) => {
  const { world, root } = await halfPublished(t);
  const frozen = gate();
  const find: Tamper["find"] = async (real, name) => {
    if (name === REPLACED) await frozen.pass();
    return await real.find(name);
  };
  const late = (await world.core({ tamper: { find } })).batons.cold.claims?.endAll(async () => true);
  await frozen.reached;
  await (await world.core()).batons.cold.claims?.endAll(async () => true);
  rmSync(path.join(root, "www"), { recursive: true });
  frozen.open();
  await late;
  assert(!existsSync(path.join(root, "www")));
});

for (const hasOlder of [false, true])
  test(`I21: a repair lets it be published, with ${hasOlder ? "a manifest from before the commit" : "no manifest"}`, async (t) => {
    const manifestsOf = (root: string) => path.join(root, ".safefile/history/manifests");
    const saved = (root: string) => path.join(root, "saved");
    const { world, root } = await halfPublished(t, (at) => cpSync(manifestsOf(at), saved(at), { recursive: true }));
    rmSync(manifestsOf(root), { recursive: true });
    if (hasOlder) cpSync(saved(root), manifestsOf(root), { recursive: true });
    const config = schema.parse({ volumeRoot: root, incarnationDeadMs: 300, heartbeatMs: 100 });
    await repairVolume(config, { dryRun: false, readsContents: true }, () => undefined);
    await flush(world.redis);
    const core = await world.core();
    await core.batons.cold.claims?.endAll(async () => true);
    await checkRetry(core, await checkWhole(core, true));
  });

for (const loss of ["a page", "all"] as const)
  test(`I18: a transaction that has lost ${loss} of its plan is no success, and neither is its repetition`, async (t) => {
    const world = await World.start(t);
    let isDeploying = false;
    // Publication begins with this look, so the transaction has committed.
    const isThere: Tamper["isThere"] = (real, name) => {
      const [workDir] = /trees\/[^/]+$/.exec(name.at) ?? [];
      const home = path.join(world.root, ".safefile", workDir ?? "");
      if (isDeploying && workDir && loss === "all") rmSync(home, { recursive: true });
      else if (isDeploying && workDir) writeFileSync(`${home}/put.0`, "damaged");
      return real.isThere(name);
    };
    const core = await world.core({ tamper: { isThere } });
    await prepare(core);
    isDeploying = true;
    const refused = { reason: "NOT_PUBLISHED", outcome: "COMMITTED", message: /--as-of-operation/ };
    await assert.rejects(deploy(core), refused);
    assert.equal((await core.archive.manifests.current()).manifest.claims, undefined);
    const other = await world.core();
    await assert.rejects(deploy(other), refused);
    // So comes the repetition of a move or delete that finds no large directory any more.
    await assert.rejects(submit(other, { intents: [toRemove("www/from")] }, "deploy"), refused);
  });
