/** The cost of a decision is counted in rules that it looks at, so no time is measured. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Memo } from "../../services/access/memo.js";
import { Policies } from "../../services/access/policy-set.js";
import { Rule } from "../../services/access/rule.js";

const who = (at: number) => `principal == Safefile::Identity::"token:s${at}"`;
const where = (at: number) => `resource in Safefile::Path::"c/${at}"`;
const ALL = 'permit (principal, action, resource in Safefile::Path::"c");';
const KINDS: Readonly<Record<string, (at: number) => string>> = {
  "a permit for each caller": (at) => `permit (${who(at)}, action, ${where(at)});`,
  "the same as a condition": (at) => `permit (principal, action, resource) when { ${who(at)} && ${where(at)} };`,
  "all permits for one caller": (at) => `permit (${who(3)}, action, ${where(at)});`,
  "a forbid for all but one": (at) =>
    `${at ? "" : ALL} forbid (principal, action, ${where(at)}) unless { ${who(at)} };`,
  "forbids that spare the caller": (at) =>
    `${at ? "" : ALL} forbid (principal, action, ${where(at)}) unless { ${who(3)} };`,
};

for (const [kind, rule] of Object.entries(KINDS))
  test(`rights cost the same with 10 rules as with 300: ${kind}`, (t) => {
    const { mock } = t.mock.method(Rule.prototype, "outcomeOf");
    const [few, many] = [10, 300].map((count) => {
      const policies = Policies.of(Array.from({ length: count }, (_, at) => rule(at)).join("\n"), "main");
      const decideAll = () => {
        const caller = { identity: "token:s3", groups: [] };
        return ["", "c", "c/3", "c/3/file", "c/4/file"].map((path) => [
          policies.decide(caller, "read", path).isAllowed,
          policies.decideTree(caller, "read", path).isAllowed,
          policies.mayAnywhereIn(caller, "read", path),
          policies.bordersIn(caller, path),
        ]);
      };
      // The first walk over a caller's own rules is remembered.
      decideAll();
      mock.resetCalls();
      return { answers: decideAll(), cost: mock.callCount() };
    });
    assert.deepEqual(many?.answers, few?.answers);
    assert(few && many && many.cost > 0 && many.cost <= few.cost, `${few?.cost} and ${many?.cost} rules`);
  });

test("a rule that Cedar cannot evaluate denies all in its scope", () => {
  const overflow = "9007199254740991 * 9007199254740991 > 0";
  const policies = Policies.of(
    `${ALL} @id("odd") forbid (principal, action, resource) when { ${overflow} && ${who(1)} };`,
    "main",
  );
  assert.deepEqual(policies.decide({ identity: "", groups: [] }, "read", "c"), { isAllowed: false, rules: ["odd"] });
});

test("a cycle that is a little longer than a memo still finds most values", () => {
  const memo = new Memo<number>(1_000);
  let found = 0;
  for (let at = 0; at < 11_000; at++)
    if (memo.get(`${at % 1_100}`) === undefined) memo.add(`${at % 1_100}`, at);
    else found += 1;
  assert(found > 7_000 && found < 9_900, `${found}`);
});
