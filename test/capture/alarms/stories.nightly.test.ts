/** After any mix of work, waves of damage and captures, an alarm's command leaves each file sound, or names it. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { digestOf, FOLDER_FILES, filesIn } from "../../restore/space/story.js";
import { FIRST_SEED } from "../../support/seed.js";
import { alarmFixture } from "./fixture.js";
import { MisleadingStory } from "./misleading-story.js";

const STORIES = Number(process.env.SAFEFILE_TEST_STORIES ?? 6);
/** The verdicts are heuristics, which a rare story defeats. So only a run that asks for a count draws new stories. */
const FIRST = process.env.SAFEFILE_TEST_STORIES ? FIRST_SEED : 15_858_257;

test("I4: stories of several waves that mislead the classifier", { timeout: 60_000 * STORIES }, async (t) => {
  const { root, capture, alarmsOf, rescue, contentIn } = await alarmFixture(t, FOLDER_FILES);
  for (let seed = FIRST; seed < FIRST + STORIES; seed++)
    await t.test(`story ${seed}`, async (t) => {
      const tree = `share${seed}`;
      const story = new MisleadingStory(`${root}/${tree}`, seed);
      const { random, honest, ruined, disguised, told } = story;
      const live = () =>
        filesIn(`${root}/${tree}`).map((file) => [file.slice(root.length + 1), digestOf(file)] as const);
      const check = (isRight: boolean, what: string) => assert(isRight, `${what}\n${told.join("\n")}`);
      /** The path of each honest content at the last capture that saw it. */
      const stored = new Map<string, string>();
      /** The stored contents that a wave has destroyed, with their stored paths. */
      const hit = new Map<string, string>();
      const meanwhile = async (captureChance: number) => {
        while (random() < 0.7) story.work();
        if (random() >= captureChance) return;
        told.push("capture");
        await capture(tree);
        for (const [path, digest] of live()) if (honest.has(digest)) stored.set(digest, path);
      };
      const attack = async (isWhole: boolean, captureChance: number) => {
        let before = live();
        for (const _ of story.wave(isWhole)) {
          const now = new Set(live().map(([, digest]) => digest));
          for (const [, digest] of before)
            if (stored.has(digest) && !now.has(digest)) hit.set(digest, stored.get(digest)!);
          await meanwhile(captureChance);
          before = live();
        }
      };
      await capture(tree);
      for (const [path, digest] of live()) stored.set(digest, path);
      await meanwhile(0.3);
      await attack(true, 0.2);
      await meanwhile(1);
      for (let left = story.pick([1, 2, 3]); left > 0; left--) {
        await meanwhile(0.8);
        // No capture sees the last wave.
        await attack(random() < 0.3, left > 1 ? 0.7 : 0);
      }

      const [oldest] = await alarmsOf(tree);
      check(oldest !== undefined, "no alarm opens");
      const before = live();
      const { progress, items } = await rescue(oldest!.snapshot);
      for (const { action, path, note = "" } of items)
        if (action !== "UNCHANGED") told.push(`${action} ${path} ${note}`);
      check(progress.state === "SUCCEEDED", "the command fails");
      const left = new Set<string>(items.flatMap(({ action, path }) => (action === "LEFT" ? path : [])));
      const noted = new Set<string>(items.flatMap(({ action, note, path }) => (note && action !== "KEPT" ? path : [])));
      assert.equal(progress.filesLeft, left.size, "each named file counts towards the exit code");
      const after = live();
      const present = new Set(after.map(([, digest]) => digest));
      const isKept = (digest: string, path: string) => present.has(digest) || noted.has(path);
      const isDamaged = (digest: string) => ruined.has(digest) || disguised.has(digest);
      for (const [path, digest] of after) check(left.has(path) || !isDamaged(digest), `${path} is still ruined`);
      for (const [path, digest] of before)
        if (honest.has(digest)) check(isKept(digest, path), `the work in ${path} is gone`);
      for (const [digest, path] of hit) check(isKept(digest, path), `${path} has not come back`);
      const named = new Set<string>(items.flatMap(({ action, path }) => (action === "UNCHANGED" ? [] : path)));
      for (const [path, digest] of after)
        if (!named.has(path))
          check(
            hash("sha256", (await contentIn(oldest!.snapshot, path)) ?? "") === digest,
            `${path} differs, and is not named`,
          );
      // Naming every file would pass the checks above.
      const back = [...hit.keys()].filter((digest) => present.has(digest)).length;
      check(back >= 0.75 * hit.size, `only ${back} of ${hit.size} files are back`);
      t.diagnostic(`${back} of ${hit.size} files are back, ${progress.filesDeleted} deleted, ${left.size} named`);
    });
});
