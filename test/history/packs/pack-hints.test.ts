import assert from "node:assert/strict";
import { test } from "node:test";
import { BY_PATH, revisionKey } from "../../../services/history/packs/key-order.js";
import type { PackRef } from "../../../services/history/packs/pack.js";
import type { PackFile } from "../../../services/history/packs/pack-file.js";
import { PackHints } from "../../../services/history/packs/pack-hints.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { fc } from "../../support/properties.js";

const keyOf = (path: string): string => revisionKey(BY_PATH.prefixOf(path as FilePath), 1);
const packOf = ([first = "", last = ""]: readonly string[]) => ({ ...({ name: first } as PackRef), first, last });

function open(hints: PackHints, pack: ReturnType<typeof packOf>): void {
  const blocksOf = () => [{ firstKey: keyOf(pack.first), lastKey: keyOf(pack.last) }];
  hints.noteOpened(pack, { order: BY_PATH, blocksOf } as unknown as PackFile);
}

test("the candidates of a path are the unopened packs and those whose range has it, in any order of lookups", () => {
  const path = fc.string({ unit: fc.constantFrom("a", "b", "ÿ"), minLength: 1, maxLength: 2 });
  const pack = fc.tuple(path, path).map((ends) => packOf(ends.sort()));
  const property = fc.property(fc.array(pack), fc.array(path, { minLength: 10 }), (packs, paths) => {
    const hints = new PackHints();
    for (const [opened, each] of packs.entries()) {
      open(hints, each);
      for (const wanted of paths) {
        const expected = packs.filter(({ first, last }, at) => at > opened || (first <= wanted && wanted <= last));
        assert.deepEqual(hints.candidates(packs, wanted as FilePath), expected);
      }
    }
  });
  fc.assert(property, { seed: 1 });
});

test("a walk in path order scans the list of packs once for each pack, not for each path", () => {
  const hints = new PackHints();
  const packs = Array.from({ length: 10 }, (_, at) => packOf([`1${at}00`, `1${at}99`]));
  for (const pack of packs) open(hints, pack);
  let scans = 0;
  const counted = new Proxy(packs, {
    get(target, key) {
      if (key === "0") scans += 1;
      return Reflect.get(target, key);
    },
  });
  for (let path = 1000; path < 2000; path++) assert.equal(hints.candidates(counted, `${path}` as FilePath).length, 1);
  assert.equal(scans, packs.length);
});
