/** A file that is missing from a git repository is lost, unless git has packed it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { alarmFixture } from "./fixture.js";

/** Each commit makes three loose objects. `pack` makes a pack that has none of them, as a large push does. */
const TOOLS = `export GIT_CONFIG_GLOBAL=/dev/null
  commit() { echo $1 > $1; git add .; git -c user.name=test -c user.email=test@example.org commit -qm $1; }
  pack() { printf 'blob\\ndata 1\\nx\\n' | git -c fastimport.unpackLimit=0 fast-import --quiet; }`;
const LOSE = "rm -r .git/objects/??";
const GC = "git -c gc.reflogExpire=now gc -q";

/** What happens before the first capture and before the second, and whether that loses files. */
const ROWS: Record<string, [before: string, script: string, isLoss: boolean, format?: string]> = {
  "git gc": ["git repack -qd; commit c; git branch side", GC, false],
  "git gc with SHA-256": ["git repack -qd; commit c", GC, false, "sha256"],
  "git gc of refs below refs/pull and refs/notes": [
    "git update-ref refs/pull/1/head @; git update-ref refs/notes/refs/a @",
    GC,
    false,
  ],
  "a capture in the middle of git gc": ["git repack -q", "git prune-packed", false],
  "objects deleted beside a later pack": ["pack", LOSE, true],
  "objects deleted beside a new pack": [":", `pack; ${LOSE}`, true],
  "objects deleted, whose pack has only its index": [":", `git repack -q; rm .git/objects/pack/*.pack; ${LOSE}`, true],
  "a pack deleted beside a new one": [GC, "old=$(ls .git/objects/pack/*); pack; rm $old", true],
  "a branch deleted beside packed tags": [
    "git branch my/side; git tag v1; git pack-refs",
    "rm .git/refs/heads/my/side",
    true,
  ],
  "reflogs encrypted": ["git pack-refs --all", "shred -n 1 -x .git/logs/refs/heads/*", true],
};

test("git", async (t) => {
  const { capture, alarmsOf } = await alarmFixture(t, 1);
  // Git rewrites its other files, which would count towards so low a threshold.
  const exclude = [
    "?",
    ...["hooks", "info", "objects/info", "logs/HEAD", "[A-Z]*", "config", "index"].map((each) => `.git/${each}`),
  ];
  for (const [at, [name, [before, script, isLoss, format = "sha1"]]] of Object.entries(ROWS).entries())
    await t.test(`${name}: ${isLoss ? "an" : "no"} alarm`, async () => {
      const init = `git init -q --template= --object-format=${format}; commit a; commit b`;
      await capture(`repo${at}`, `${TOOLS}; ${init}; ${before}`, { exclude });
      await capture(`repo${at}`, `${TOOLS}; ${script}`, { exclude });
      const alarms = await alarmsOf(`repo${at}`);
      assert.equal(alarms.length, Number(isLoss), alarms[0]?.message);
    });
});
