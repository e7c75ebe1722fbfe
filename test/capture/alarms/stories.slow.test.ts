/** After any mix of work, damage and captures, an alarm's command leaves no damage, and loses no file of its good state. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { restorerOf } from "../../restore/space/restorer.js";
import { digestOf, FOLDER_FILES, filesIn } from "../../restore/space/story.js";
import { all } from "../../support/all.js";
import { FIRST_SEED } from "../../support/seed.js";
import { alarmFixture } from "./fixture.js";
import { MisleadingStory } from "./misleading-story.js";

const STORIES = Number(process.env.SAFEFILE_TEST_STORIES ?? 8);

test("I4: stories that mislead the classifier", { timeout: 60_000 * STORIES }, async (t) => {
  const { root, core, capture, alarmsOf, contentIn } = await alarmFixture(t, FOLDER_FILES);
  const restore = restorerOf(core);
  for (let seed = FIRST_SEED; seed < FIRST_SEED + STORIES; seed++)
    await t.test(`story ${seed}`, async () => {
      const tree = `share${seed}`;
      const story = new MisleadingStory(`${root}/${tree}`, seed);
      const { random, honest, ruined, disguised, told } = story;
      const live = () => new Map(filesIn(`${root}/${tree}`).map((file) => [digestOf(file), file]));
      const check = (isRight: boolean, what: string) => assert(isRight, `${what}\n${told.join("\n")}`);
      const meanwhile = async (captureChance: number) => {
        while (random() < 0.6) story.work();
        if (random() >= captureChance) return;
        told.push("capture");
        await capture(tree);
      };
      await capture(tree);
      await meanwhile(0.3);
      for (const _ of story.wave(true)) await meanwhile(0.2);
      await meanwhile(1);
      await meanwhile(0.3);

      const alarms = await alarmsOf(tree);
      check(alarms.length > 0, "no alarm opens");
      for (const { snapshot, command, restorePath = tree } of alarms.toReversed()) {
        told.push(command);
        const before = live();
        const good = (await core.history.snapshots()).find(({ name }) => name === snapshot)!;
        const { progress } = await restore(good, { path: restorePath as FilePath, keepTimes: true, makeRoom: false });
        check(progress.state === "SUCCEEDED", "the command fails");
        const after = live();
        for (const { path } of await all(core.archive.headsIn(tree))) {
          const digest = hash("sha256", (await contentIn(snapshot, path)) ?? "");
          if (honest.has(digest) && before.has(digest)) check(after.has(digest), `the command has deleted ${path}`);
        }
      }
      for (const [digest, file] of live())
        check(!ruined.has(digest) && !disguised.has(digest), `${file} is still ruined`);
    });
});
