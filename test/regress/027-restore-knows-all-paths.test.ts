import assert from "node:assert/strict";
import { test } from "node:test";
import { IndexUnavailableError } from "../../services/errors/index.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { ManagedPaths } from "../../services/past/managed-paths.js";
import { type Core, toWrite, World } from "../support/core.js";
import { redisClient } from "../support/redis.js";

async function below({ index, tails, revisions }: Core, tree: string): Promise<FilePath[]> {
  const found: FilePath[] = [];
  for await (const path of new ManagedPaths(index, tails, revisions).within(tree as FilePath | "")) found.push(path);
  return found;
}

test("I16: a restore of a tree includes files that Redis does not know yet", async (t) => {
  const world = await World.start(t);
  const silent = await world.core();
  const core = await world.core();
  for (const path of ["d/known", "other/known"]) await silent.write(path, "x");
  await silent.announced();
  await silent.checkpointer.run();
  silent.index.apply = () => new Promise<never>(() => undefined);
  await silent.write("d/known", "y");
  await silent.changeAll([toWrite("d/new", "x"), toWrite("other/new", "x")]);
  await silent.write("d/deleted", "x");
  await silent.remove("d/deleted");
  for (const each of [silent, core]) {
    assert.deepEqual((await below(each, "d")).sort(), ["d/deleted", "d/known", "d/new"]);
    assert.deepEqual((await below(each, "other")).sort(), ["other/known", "other/new"]);
    assert.equal((await below(each, "")).length, 5);
  }
});

test("a tree does not count as empty while the index is missing, nor as complete when the index is lost meanwhile", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ config: { lockWaitMs: 1_000 } });
  for (const path of ["d/a", "d/b"]) await core.write(path, "x");
  await core.announced();
  const redis = redisClient(world.cleanup, world.redis.url);
  const paths = core.index.paths.bind(core.index);
  core.index.paths = async (...wanted) => {
    await redis.flushall();
    return await paths(...wanted);
  };
  await assert.rejects(below(core, "d"), IndexUnavailableError);
  core.index.paths = paths;
  core.index.missing.emit = () => [];
  await core.rebuild.run();
  await redis.flushall();
  await assert.rejects(below(core, "d"), IndexUnavailableError);
  await core.rebuild.run();
  assert.deepEqual(await below(core, "d"), ["d/a", "d/b"]);
});
