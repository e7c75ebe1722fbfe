import assert from "node:assert/strict";
import { test } from "node:test";
import { admitsNew, audienceOf, narrowedMode } from "../../services/model/attributes/audience.js";

const owned = (mode: number, uid = 1, gid = 10) => ({ mode, owner: { uid, gid } });
const reach = (...directories: ReturnType<typeof owned>[]) => directories.flatMap((each) => audienceOf(each));
const file = (mode: number, gid = 10) => ({ ...owned(mode, 1, gid), isDirectory: false });

test("a reader must pass each directory, and any earlier place admits", () => {
  const [team, other] = [owned(0o750), owned(0o750, 1, 20)];
  assert(!admitsNew(reach(team, other), [reach(team)]));
  assert(admitsNew(reach(team), [reach(team, other)]));
  assert(!admitsNew(reach(team), [reach(other), reach(owned(0o755))]));
  assert(admitsNew(reach(owned(0o700, 2)), [reach(owned(0o700))]));
  assert(!admitsNew(reach(owned(0o700, 2)), [reach(owned(0o700))], [2]));
});

test("an entry loses the rights of others first, and those of its group only if that is not enough", () => {
  const open = reach(owned(0o755));
  assert.equal(narrowedMode(file(0o644), open, [reach(owned(0o711))], []), 0o644);
  assert.equal(narrowedMode(file(0o664), open, [reach(owned(0o750))], []), 0o660);
  assert.equal(narrowedMode(file(0o644, 20), open, [reach(owned(0o750))], []), 0o600);
  assert.equal(narrowedMode(file(0o755), open, [reach(owned(0o700))], []), 0o700);
  assert.equal(narrowedMode({ ...owned(0o711), isDirectory: true }, open, [reach(owned(0o750))], []), 0o710);
});
