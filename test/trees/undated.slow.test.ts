import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { Victim } from "../faults/site.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";

test("every kind of move names once each directory whose time it may not set", async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const victim = await Victim.start(volume, await startRedis({ cleanup }), { treeBatchEntriesMax: 4 }, "all");
  cleanup.defer(() => victim.end());
  const { client } = victim;
  const ways: Record<string, (path: string, target: string) => Promise<{ warnings: string[] } | undefined>> = {
    ordinary: async (path, target) => (await client.move(path, target)).result,
    large: async (path, target) => (await client.changeTree([{ action: "move", path, target }])).result,
    job: async (path, target) => (await client.treeJobs.run({ action: "move", path, target })).progress,
  };
  for (const [way, move] of Object.entries(ways))
    await t.test(way, async () => {
      execFileSync("bash", ["-ec", `mkdir -p ${way}/sub; touch ${way}/sub/{1..9}`], { cwd: volume });
      assert.deepEqual((await move(way, `${way}1`))?.warnings, []);
      await victim.arm({ at: 0, do: "fail", code: "EPERM", only: "utimensat", carriedOut: false, lasting: true });
      const result = await move(`${way}1`, `${way}2`).finally(() => victim.disarm());
      const named = result?.warnings.map((each) => /^(\S+) did not keep its modification time/.exec(each)?.[1]);
      assert.deepEqual(named?.sort(), [`${way}2`, `${way}2/sub`]);
    });
});
