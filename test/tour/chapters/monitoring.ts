import assert from "node:assert/strict";
import type { Chapter, StepContext } from "../step-context.js";

/** The tour itself causes the first three. On a busy machine the mirror may lag for a while. */
const EXPECTED_INCIDENTS = ["alarm", "external_change", "lock_broken", "mirror"];

/** Every replica serves, no incident is open, and there has been none of another kind. */
export async function assertHealthy(
  { stage, run, admin }: StepContext,
  alsoExpected: readonly string[] = [],
): Promise<void> {
  for (let host = 0; host < stage.hostCount; host++)
    assert.equal((await run("health --json", { host })).json.status, "serving");
  const { lines } = await admin("incidents --json");
  assert.deepEqual(
    lines.filter(({ kind, resolveTime }) => !resolveTime || ![...EXPECTED_INCIDENTS, ...alsoExpected].includes(kind)),
    [],
    `unexpected incidents among ${JSON.stringify(lines.filter(({ kind }) => kind !== "external_change"))}\nAll warnings of the replicas:\n${stage.warnings(0).join("\n")}`,
  );
}

export const verification: Chapter = {
  "the store and the audit trail verify": async ({ run, admin, watching }) => {
    await watching("audit follow --json", { as: "admin" }, async (follow) => {
      await run("put - audited", { stdin: "seen\n" });
      await follow.prints(/"audited"/);
    });
    assert.equal((await admin("audit verify --json")).json.intact, true);
    const { damaged, repaired } = (await admin("verify --json")).last;
    assert.deepEqual([damaged, repaired], [0, 0]);
  },
};

export const monitoring: Chapter = {
  "the report shows all replicas, and no call that failed": async ({ stage, admin, until }) => {
    assert.match((await admin("top --count 1")).stdout, /serving/);
    let report = await admin("report --json");
    // A report waits only two seconds for the size of the history. The count goes on, and a later report has it.
    await until("the history is counted", async () => {
      if (!report.stdout.includes("still being counted")) return true;
      report = await admin("report --json");
      return false;
    });
    const { replicas, activity, warnings } = report.json;
    assert.equal(replicas.length, stage.hostCount);
    assert.deepEqual(
      [activity.calls.failed, activity.operations.failed, warnings],
      [0, 0, []],
      JSON.stringify(activity),
    );
  },

  // After the report: a change that waits too long for a rebuild is refused, and its client repeats it.
  "the index is rebuilt": async ({ run, admin }) => {
    await admin("rebuild-index");
    assert.equal((await run("log audited --json")).last.revision, 1);
  },

  "the service is healthy": assertHealthy,
};
