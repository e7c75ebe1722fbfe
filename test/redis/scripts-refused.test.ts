/** What the check at the start says of a server that lacks a command, or refuses one within scripts. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { examine, RedisSettingError } from "../../services/redis/examination.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";

const SERVICES = fileURLToPath(new URL("../../../services", import.meta.url));
const check = (url: string) => examine(url, "volume", 30_000, (at, options) => new Redis(at, options));

async function refusalWithout(t: TestContext, commands: readonly string[]): Promise<string> {
  const args = commands.flatMap((command) => ["--rename-command", command, `other-${command}`]);
  const { url } = await startRedis({ cleanup: Cleanup.of(t), args });
  const error = await check(url).catch((thrown: unknown) => thrown);
  assert.ok(error instanceof RedisSettingError, String(error));
  return error.message;
}

test("the check names each command of the service's scripts that a server refuses there", async (t) => {
  const texts = globSync(`${SERVICES}/{index,locks}/**/*.ts`).map((file) => readFileSync(file, "utf8"));
  const used = [...new Set(texts.join().match(/(?<=redis\.call\(')[A-Z]+/g))].sort();
  assert.ok(used.includes("TIME") && used.includes("XADD"));
  const [, named] = /within Lua scripts what Safefile needs there: ([A-Z, ]+)\./.exec(await refusalWithout(t, used))!;
  assert.deepEqual(named!.split(", ").sort(), used);
});

test("the check names a command that a server does not have at all", async (t) => {
  assert.match(await refusalWithout(t, ["EVAL"]), /does not know the command EVAL,/);
  assert.match(await refusalWithout(t, ["XREAD"]), /does not know the command XREAD,/);
});

test("a full server is not taken for one that can never be used", async (t) => {
  const { url } = await startRedis({ cleanup: Cleanup.of(t), args: ["--maxmemory", "1"] });
  await assert.rejects(check(url), { name: "RedisFailure", code: "OOM" });
});

test("a server without a run_id is refused, since it could never vote", async (t) => {
  const { url } = await startRedis({ cleanup: Cleanup.of(t) });
  const { info } = Redis.prototype;
  t.mock.method(Redis.prototype, "info", async function (this: Redis) {
    return (await info.call(this)).replace(/run_id:\w+/, "run_id:0");
  });
  await assert.rejects(check(url), (error) => error instanceof RedisSettingError && /no run_id/.test(error.message));
});
