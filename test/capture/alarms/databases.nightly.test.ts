/** What a rescue does with the files that SQLite keeps beside a database. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { alarmFixture } from "./fixture.js";

const TOOLS = `ruin() { for f; do { printf '\\234\\1'; head -c 2000 /dev/urandom; } > $f; done; }
  pages() { printf "$1"; head -c 500 /dev/zero; echo $2; }; db() { pages 'SQLite format 3\\0' $1; }
  wal() { pages '\\067\\177\\006\\202' $1; }; shm() { pages '\\030\\342\\055' $1; }`;
const FILL = `for n in {1..10}; do yes report $n | head -100 > $n; done
  db old > db; wal old > db-wal; shm old > db-shm; yes Rome | head -100 | tee travel > travel-journal`;
const RESCUE = "rescue";

/** The steps after the good state, with a capture after each. Then what must hold after a rescue, and what it names. */
const ROWS: Record<string, [steps: string[], check: string, ...named: string[]]> = {
  "a log that was only ruined goes back silently": [["ruin {1..10} db db-wal"], "wal old | cmp - db-wal"],
  "a database is named if its log had newer commits": [
    ["ruin {1..10}", "echo commit >> db-wal", "ruin db db-wal"],
    "wal old | cmp - db-wal",
    "db",
  ],
  "a newer database is named if its log is deleted": [
    ["ruin {1..10}", "db new > new; wal new > new-wal", "ruin new"],
    "db new | cmp - new; test ! -e new-wal",
    "new",
  ],
  "a database that is ruined again keeps its log": [
    ["ruin {1..10} db db-wal", RESCUE, "ruin db db-wal"],
    "db old | cmp - db; wal old | cmp - db-wal",
  ],
  "the ruined log of a database that stays is named": [
    ["ruin {1..10}", "echo page >> db", "ruin db-wal"],
    "grep -q page db",
    "db-wal",
  ],
  "the shared memory of a database in use stays": [
    ["ruin {1..10}; echo commit >> db-wal; shm new > db-shm"],
    "shm new | cmp - db-shm; grep -q commit db-wal",
  ],
  "a file that only has the name of a log stays": [
    ["ruin {1..10}", "echo Paris >> travel-journal", "ruin travel"],
    "grep -q Rome travel; grep -q Paris travel-journal",
  ],
};

test("in a rescue", async (t) => {
  const { shell, capture, alarmsOf, rescue } = await alarmFixture(t, 10);
  let count = 0;
  for (const [name, [steps, check, ...named]] of Object.entries(ROWS))
    await t.test(name, async () => {
      const tree = `tree${count++}`;
      const goBack = async () => await rescue(((await alarmsOf(tree))[0] ?? assert.fail("no alarm")).snapshot);
      for (const step of [FILL, ...steps]) await (step === RESCUE ? goBack() : capture(tree, `${TOOLS}; ${step}`));
      const { items } = await goBack();
      shell(tree, `${TOOLS}; ${check}`);
      assert.deepEqual(
        items.flatMap(({ action, mayLoseWork, path }) => (action === "LEFT" || mayLoseWork ? path : [])),
        named.map((path) => `${tree}/${path}`),
      );
    });
});
