/** Ordinary work, an attack, its rescue and a second attack. Marks, good states and restores go by the contents. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../restore/jobs.js";
import { digestOf, FOLDER_FILES, filesIn } from "../../restore/space/story.js";
import { Cleanup } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { FIRST_SEED } from "../../support/seed.js";
import { tempVolume } from "../../support/volume.js";
import { connect } from "../../support/world.js";
import { all, settle } from "../engine/fixture.js";
import { ProjectStory } from "./project-story.js";

const STORIES = Number(process.env.SAFEFILE_TEST_STORIES ?? 4);

test("I4: stories of ordinary work and two attacks", { timeout: 120_000 * STORIES }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const config = { alarmFilesMin: FOLDER_FILES };
  const { client } = connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url], config }));
  for (let seed = FIRST_SEED; seed < FIRST_SEED + STORIES; seed++)
    await t.test(`story ${seed}`, async () => {
      const tree = `share${seed}`;
      const story = new ProjectStory(`${volume}/${tree}`, seed);
      const { random, ruined, disguised, told } = story;
      const faults = new Set<string>();
      const check = (isRight: boolean | undefined, fault: string) => isRight || faults.add(fault);
      const live = () => filesIn(`${volume}/${tree}`).map((file) => [file, digestOf(file)] as const);
      const alarms = async () =>
        (await all(client.incidents({ unresolvedOnly: true }))).filter(({ alarm, path }) => alarm && path === tree);
      const restore = async (value: string, how: { rescue: true } | { deleteExtra: true }) => {
        const point = { case: "asOfSnapshot" as const, value };
        return (await run(client, { path: tree, tree: true, point, keepTimes: true, ...how })).seen.at(-1)!;
      };
      const taken: { name: string; files: string; isSound: boolean; isDisguised: boolean }[] = [];
      const disguisedStates = new Set<string>();
      const seen = new Set<string>();
      const snapshot = async () => {
        const name = `${tree}-${taken.length}`;
        const files = live();
        told.push(`snapshot ${name}`);
        const has = (digests: Set<string>) => files.some(([, digest]) => digests.has(digest));
        taken.push({ name, files: files.join(), isSound: !has(ruined), isDisguised: has(disguised) });
        await settle(volume);
        await client.snapshots.create(tree, name);
        for (const { incidentId, alarm } of await alarms()) {
          if (seen.has(incidentId)) continue;
          seen.add(incidentId);
          told.push(`alarm with the good state ${alarm!.snapshot}`);
          const held = await all(client.history.list(tree, { snapshot: alarm!.snapshot }, { recursive: true }));
          const digests = held.map(({ sha256 }) => Buffer.from(sha256).toString("hex"));
          assert(digests.some((digest) => story.honest.has(digest)));
          check(!digests.some((digest) => ruined.has(digest)), `the good state ${alarm!.snapshot} has a ruined file`);
          if (digests.some((digest) => disguised.has(digest))) disguisedStates.add(alarm!.snapshot);
        }
      };
      const work = async () => {
        story.chore();
        if (random() < 0.5) story.work();
        await snapshot();
      };

      await snapshot();
      await work();
      await work();
      story.attack("docs/a");
      story.attack("app/src");
      await snapshot();
      // This wave is too small for an alarm of its own.
      story.attack("docs/b", 3);
      story.attack("app/blobs", Infinity, "");
      await snapshot();
      const isRescued = seed % 4 !== 3;
      const rescued = (await alarms())[0]!;
      if (isRescued) await restore(rescued.alarm!.snapshot, { rescue: true });
      if (seed % 2 === 1) await client.closeIncident(rescued.incidentId);
      told.push(`${isRescued ? "rescue" : "no rescue"}, and the alarm ${seed % 2 === 1 ? "is closed" : "stays open"}`);
      if (random() < 0.5) await work();
      story.attack("docs/c");
      story.attack(story.pick(["docs/a", "docs/b"]));
      await snapshot();
      await restore((await alarms())[0]!.alarm!.snapshot, { rescue: true });
      told.push("rescue");
      check(!live().some(([, digest]) => ruined.has(digest)), "a file is still ruined after the second rescue");
      await work();

      const listed = await client.snapshots.list(tree);
      for (const { alarm } of await alarms())
        check(
          !listed.find(({ name }) => name === alarm!.snapshot)?.suspect || disguisedStates.has(alarm!.snapshot),
          `the good state ${alarm!.snapshot} is suspect`,
        );
      for (const { name, files, isDisguised, ...each } of taken.toReversed()) {
        const { suspect } = listed.find((other) => other.name === name)!;
        const isSound = each.isSound && !(isDisguised && suspect);
        check(suspect !== isSound, `${name} is ${isSound ? "sound, but suspect" : "ruined, but not suspect"}`);
        const before = new Set(live().map(String));
        const { complete } = await restore(name, { deleteExtra: true });
        check(live().join() === files, `the restore of ${name} is not exact`);
        const hasRuined = live().some((each) => ruined.has(each[1]) && !before.has(String(each)));
        if (isSound) check(complete, `the restore of the sound ${name} fails`);
        if (hasRuined) check(!complete, `the restore of ${name} writes ruined files, and succeeds`);
      }
      assert(faults.size === 0, [...faults, "", ...told].join("\n"));
    });
});
