/**
 * Each kind of file × each damage × with and without Redis, and accidents that meet many files. A sample runs by
 * default. SAFEFILE_TEST_DAMAGES is a regular expression for the names of the cases to run; "." runs all.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { Cleanup } from "../../support/cleanup.js";
import { Aftermath } from "./aftermath.js";
import { ACCIDENTS, DAMAGES, filesOf, isDirectory, isKnown, KINDS } from "./damages.js";
import { storeOf } from "./site.js";
import { Template } from "./template.js";

/** Has no divisor in common with the numbers of damages and of states of Redis, so that the sample has all of them. */
const SAMPLE_STEP = 23;
const WANTED = process.env.SAFEFILE_TEST_DAMAGES;

interface Case {
  readonly name: string;
  readonly hasRedis: boolean;
  readonly isInSample?: boolean;
  damage(): void;
}

function* casesOf(template: Template): Generator<Case> {
  const { root } = template.site;
  const control = path.join(root, ".safefile");
  for (const [kind, { isAll }] of Object.entries(KINDS)) {
    const names = filesOf(kind, template.store.keys());
    assert(names.length > 0, `the template has no ${kind}`);
    for (const [at, [damage, apply]] of Object.entries(DAMAGES).entries())
      for (const hasRedis of [true, false]) {
        const files = isAll ? names : [names.at((at + Number(hasRedis)) % 2 === 0 ? 0 : -1) as string];
        const damageAll = (): void => {
          for (const name of files) apply(path.join(control, name), kind, template);
        };
        yield { name: `${kind}: ${damage}`, hasRedis, damage: damageAll };
      }
  }
  for (const [at, name] of readdirSync(control)
    .filter((each) => isDirectory(path.join(control, each)))
    .entries())
    yield {
      name: `${name}/: deleted`,
      hasRedis: at % 2 === 0,
      damage: () => rmSync(path.join(control, name), { recursive: true }),
    };
  for (const [at, [name, apply]] of Object.entries(ACCIDENTS).entries())
    for (const hasRedis of [true, false])
      yield { name, hasRedis, isInSample: hasRedis === (at % 2 === 0), damage: () => apply(root, template) };
}

test("I21: after any damage and one repair, the volume serves and has all that was sound", {
  timeout: 3_600_000,
}, async (t) => {
  const template = await Template.make(Cleanup.of(t));
  const unknown = [...template.store.keys()].filter((name) => !isKnown(name));
  assert.deepEqual(unknown, [], "add these kinds of file to KINDS");
  for (const [at, { name, hasRedis, isInSample, damage }] of [...casesOf(template)].entries()) {
    const title = `${name}, ${hasRedis ? "with" : "without"} Redis`;
    if (!(WANTED ? new RegExp(WANTED).test(title) : (isInSample ?? at % SAMPLE_STEP === 0))) continue;
    const skip = name.startsWith("rsync") && spawnSync("rsync", ["--version"]).status !== 0 && "this needs rsync";
    await t.test(title, { skip }, async (each) => {
      await template.reset(hasRedis);
      damage();
      const isSame = String([...storeOf(template.site.root)]) === String([...template.store]);
      if (isSame && name.includes(": ") && !name.includes("/")) return each.diagnostic("it does not change this kind");
      const aftermath = new Aftermath(template);
      await aftermath.startUnrepaired();
      await aftermath.repairAndCheck();
    });
  }
});
