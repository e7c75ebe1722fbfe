/** Each kind of file × each damage × with and without Redis, and accidents that meet many files. */
import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import path from "node:path";
import { RUN_SEED } from "../../support/seed.js";
import { forgetBadSectors } from "../bad-sectors.js";
import { ACCIDENTS, DAMAGES, filesOf, isDirectory, isKnown, KINDS } from "./damages.js";
import { PostRepairCheck } from "./post-repair-check.js";
import { storeOf } from "./site.js";
import type { Template } from "./template.js";

/** Has no divisor in common with the numbers of damages and of states of Redis, so that the sample has all of them. */
const SAMPLE_STEP = 47;

export interface Case {
  readonly name: string;
  readonly hasRedis: boolean;
  readonly isInSample?: boolean;
  damage(): void;
}

function* allCases(template: Template): Generator<Case> {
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
      yield {
        name,
        hasRedis,
        isInSample: hasRedis === ((at + RUN_SEED) % 2 === 0),
        damage: () => apply(root, template),
      };
}

export const titleOf = ({ name, hasRedis }: Case): string => `${name}, ${hasRedis ? "with" : "without"} Redis`;

/**
 * The cases whose titles match `wanted`, or the sample. Fails if the template has a kind of file that no case knows.
 */
export function casesOf(template: Template, wanted: string | undefined): Case[] {
  const unknown = [...template.store.keys()].filter((name) => !isKnown(name));
  assert.deepEqual(unknown, [], "add these kinds of file to KINDS");
  return [...allCases(template)].filter((each, at) =>
    wanted ? new RegExp(wanted).test(titleOf(each)) : (each.isInSample ?? at % SAMPLE_STEP === RUN_SEED % SAMPLE_STEP),
  );
}

/** False if the damage cannot happen to that kind, as a flipped byte to an empty file. */
export async function runCase(template: Template, { name, hasRedis, damage }: Case): Promise<boolean> {
  forgetBadSectors();
  await template.reset(hasRedis);
  damage();
  const isSame = String([...storeOf(template.site.root)]) === String([...template.store]);
  if (isSame && name.includes(": ") && !name.includes("/")) return false;
  const aftermath = new PostRepairCheck(template);
  await aftermath.startUnrepaired();
  await aftermath.repairAndCheck();
  return true;
}
