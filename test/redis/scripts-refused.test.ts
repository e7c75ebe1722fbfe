/** What the check at the start says of a server that lacks a command, or refuses one within scripts. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { examine, RedisSettingError } from "../../services/redis/examination.js";
import { Servers } from "../../services/redis/servers.js";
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
  await assert.doesNotReject(check(url));
});

test("a server without a run_id is refused only where its vote is needed", async (t) => {
  const cleanup = Cleanup.of(t);
  const [odd, two, three] = await Promise.all([
    startRedis({ cleanup }),
    startRedis({ cleanup }),
    startRedis({ cleanup }),
  ]);
  const { info } = Redis.prototype;
  t.mock.method(Redis.prototype, "info", async function (this: Redis) {
    const text = await info.call(this);
    return this.options.port === odd.port ? text.replace(/run_id:\w+/, "run_id:0") : text;
  });
  const failuresWith = async (...redisUrls: string[]): Promise<string> => {
    const failures: string[] = [];
    const limits = { redisUrls, indexUrls: [odd.url], indexUrl: () => odd.url, timeoutMs: 30_000 };
    const report = { failed: (_: string, why: string) => void failures.push(why), works: () => undefined };
    const servers = new Servers(
      limits,
      "volume",
      assert.ifError,
      (at, options) => new Redis(at, { ...options, enableOfflineQueue: true }),
      report,
    );
    t.after(() => servers.close());
    await servers.usable();
    await servers.poll();
    return failures.join();
  };
  await assert.rejects(
    failuresWith(odd.url),
    (error) => error instanceof RedisSettingError && /no run_id/.test(error.message),
  );
  assert.equal(await failuresWith(two.url), "");
  assert.match(await failuresWith(odd.url, two.url, three.url), /gives no vote.*no run_id/);
});
