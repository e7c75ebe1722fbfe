import assert from "node:assert/strict";
import { test } from "node:test";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { bornName } from "../../services/old-formats/format-2-batons.js";
import { type Tamper, World } from "../support/core.js";

/**
 * The survivor's calls during which the paused maker may wake up. One that it never makes wakes the maker after the
 * end.
 */
const WAKE_UPS = ["link", "rename", "unlink", "removeDirectory", "makeLink"] as const;

test("I7: a baton can still be created when its maker was paused while a survivor cleaned up", async (t) => {
  const world = await World.start(t);
  for (const call of WAKE_UPS) {
    const target = `p-${call}`;
    const hash = pathHash(target as FilePath);
    const paused = Promise.withResolvers<void>();
    const woken = Promise.withResolvers<void>();
    const renaming = Promise.withResolvers<void>();
    const over = Promise.withResolvers<void>();
    // The maker is paused between making its single-use file and linking it to `.born`, and again before renaming it.
    const maker = await world.core({
      format: 2,
      tamper: {
        link: async (real, source, target) => {
          if (target.at.endsWith(".born")) {
            paused.resolve();
            await woken.promise;
          }
          return real.link(source, target);
        },
        rename: async (real, source, target) => {
          if (source.at.includes("/births/")) {
            renaming.resolve();
            await over.promise;
          }
          return real.rename(source, target);
        },
      },
    });
    const operation = maker.incarnation.nextOperation();
    // The maker was declared dead, so its result does not matter. But it must not fail because its file is gone.
    const birth = maker.batons.format2.createFirst(operation, hash);
    await paused.promise;
    const before = async (at: string): Promise<void> => {
      if (!at.includes("births/")) return;
      woken.resolve();
      await Promise.race([renaming.promise, birth]);
    };
    const tamper: Tamper = {
      [call]: async (real: { [K in typeof call]: (...names: { at: string }[]) => Promise<void> }, ...names: []) => {
        await before(names.map(({ at }: { at: string }) => at).join(" "));
        return real[call](...names);
      },
    };
    const survivor = await world.core({ tamper });
    await survivor.survivor.end(maker.incarnation.id);
    woken.resolve();
    over.resolve();
    await birth;
    const next = await world.core();
    await next.write(target, "born");
    assert.equal((await next.files.stat(target as FilePath)).revision, 1);
    assert.equal(await next.volume.stat(next.volume.control(`births/${operation}.${hash}`)), undefined);
    assert.notEqual(await next.volume.stat(next.volume.control(bornName(hash))), undefined);
  }
});
