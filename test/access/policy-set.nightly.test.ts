import assert from "node:assert/strict";
import { test } from "node:test";
import { preparsePolicySet, statefulIsAuthorized } from "@cedar-policy/cedar-wasm/nodejs";
import type { Caller } from "../../services/access/caller.js";
import { PolicyError, readPolicyRules } from "../../services/access/policy-rules.js";
import type { Action } from "../../services/access/policy-schema.js";
import { Policies } from "../../services/access/policy-set.js";
import { fc } from "../support/properties.js";

const RULES = `
@id("web-conf") permit (principal in Safefile::Group::"corp/web", action == Safefile::Action::"read", resource in Safefile::Path::"team/conf");
@id("secrets") forbid (principal, action, resource in Safefile::Path::"team/conf/secrets") unless { principal in Safefile::Group::"ops" };
@id("team") permit (principal, action == Safefile::Action::"read", resource == Safefile::Path::"team");
permit (principal == Safefile::Identity::"cn:root", action, resource);`;
const web: Caller = { identity: "jwt:corp/7", groups: ["corp/web"] };
const nobody: Caller = { identity: "", groups: [] };

test("the deepest rule decides, forbid wins, and the answer names the rules", () => {
  const policies = Policies.of(RULES, "main");
  const allowed = { isAllowed: true, rules: ["web-conf"] };
  assert.deepEqual(policies.decide(web, "read", "team/conf/app.yaml"), allowed);
  assert.deepEqual(policies.decide(web, "write", "team/conf/app.yaml"), { isAllowed: false, rules: [] });
  assert.deepEqual(policies.decide(web, "read", "team/conf/secrets/key"), { isAllowed: false, rules: ["secrets"] });
  assert.deepEqual(policies.decide(nobody, "read", "team"), { isAllowed: true, rules: ["team"] });
  assert.equal(policies.decide(nobody, "read", "team/other").isAllowed, false);
  assert.equal(policies.decide(nobody, "read", "teams").isAllowed, false);
  assert.deepEqual(policies.decide({ identity: "cn:root", groups: [] }, "administer", ""), {
    isAllowed: true,
    rules: ["line 5"],
  });
});

test("a tree is allowed only with all that may lie in it", () => {
  const policies = Policies.of(RULES, "main");
  assert.deepEqual(policies.decideTree(web, "read", "team/conf"), { isAllowed: false, rules: ["secrets"] });
  assert.equal(policies.decideTree(web, "read", "team/conf/d").isAllowed, true);
  assert.equal(policies.decideTree(nobody, "read", "team").isAllowed, false);
  assert.equal(policies.mayAnywhereIn(web, "read", ""), true);
  assert.equal(policies.mayAnywhereIn(web, "read", "team/conf/secrets"), false);
  assert.equal(policies.mayAnywhereIn(nobody, "write", ""), false);
});

const permit = (resource: string, when = "") => `permit (principal, action, resource ${resource}) ${when};`;
const PATH = "Safefile::Path::";
const REFUSED: readonly [text: string, problem: RegExp][] = [
  ["", /no rule/],
  ["permit (principal, action, resource)", /line 1: unexpected end/],
  [`${permit("")}\n\npermit (principl, action, resource);`, /line 3/],
  ["permit (principal == ?principal, action, resource);", /template/],
  [`permit (principal, action == Safefile::Action::"reed", resource);`, /line 1: unrecognized action .*did you mean/],
  [permit("", "when { resource.owner == principal }"), /`owner`.* not found/],
  [permit("", "when { false }"), /impossible/],
  [permit(`== Safefile::Volume::"other"`), /volume is called main/],
  [permit(`in ${PATH}"team/"`), /can never match: the path has an empty component/],
  [permit(`in ${PATH}"team/*.json"`), /is no glob/],
  [permit(`in ${PATH}"team/**"`), /is no glob/],
  [`permit (principal == Safefile::Group::"ops", action, resource);`, /impossible|applicable/],
  [permit("", "when { context.labels.isEmpty() && 9223372036854775807 > 1 }"), /a number beyond/],
  [permit(`in ${PATH}"team\u00a0"`), /space at the edge/],
  [permit(`in ${PATH}"/team"`), /is absolute/],
  [permit(`in ${PATH}"./team"`), /component "\."/],
  [permit(`in ${PATH}"cafe\u0301"`), /NFC/],
  [permit(`in ${PATH}"a\u200bb"`), /invisible/],
  [permit(`in ${PATH}".safefile"`), /reserved/],
  [permit("", `unless { resource in [${PATH}"ok", ${PATH}"a//b"] }`), /empty component/],
  [permit(`in ${PATH}"te\u0430m"`), /two scripts/],
  [permit("", `when { ${PATH}"a/b" in resource }`), /left of "in"/],
  [`permit (principal == Safefile::Identity::"alice", action, resource);`, /is no identity/],
  [`permit (principal == Safefile::Identity::"dns:Web.example", action, resource);`, /is no identity/],
  [`permit (principal == Safefile::Identity::"spiffe://acme.example", action, resource);`, /is no identity/],
  [`permit (principal in Safefile::Group::"corp/", action, resource);`, /is no group/],
  [`permit (principal in Safefile::Group::"spiffe://acme.example/ns/", action, resource);`, /is no group/],
  [`@id permit (principal, action, resource);`, /@id needs a name/],
  [`@id("a") ${permit("")} @id("a") ${permit(`in ${PATH}"b"`)}`, /another rule is called a/],
];

for (const [text, problem] of REFUSED)
  test(`refused: ${JSON.stringify(text)}`, () => {
    assert.throws(
      () => Policies.of(text, "main"),
      (error) => error instanceof PolicyError && problem.test(error.message),
    );
  });

test("rules on one line need no names", () => {
  const policies = Policies.of(
    `${permit(`in ${PATH}"a"`)} ${permit(`in ${PATH}"b"`)} ${permit(`in ${PATH}"b/c"`)}`,
    "main",
  );
  assert.deepEqual(policies.decide(nobody, "read", "b/c").rules, ["line 1, rule 2", "line 1, rule 3"]);
});

test("each of many rules is named by its line", () => {
  const lines = Array.from({ length: 120 }, (_, at) => `// rule ${at}\n${permit(`in\n${PATH}"${at % 110}"`)}`);
  const policies = Policies.of(lines.join("\n"), "main");
  assert.deepEqual(
    ["2", "11", "100"].map((path) => policies.decide(nobody, "read", path).rules),
    [["line 338", "line 8"], ["line 35"], ["line 302"]],
  );
});

test("a rule may be named like a property of every object", () => {
  for (const name of ["constructor", "toString", "__proto__"]) {
    const policies = Policies.of(`${permit("")} @id("${name}") forbid (principal, action, resource);`, "main");
    assert.deepEqual(policies.decide(nobody, "read", "a"), { isAllowed: false, rules: [name] });
  }
});

test("names of all languages can be written", () => {
  for (const name of ["team/отчёты", "見積書v2", "a — b…", "📁", "été"])
    assert.equal(
      Policies.of(permit(`in ${PATH}"${name}"`), "main").decide(nobody, "read", `${name}/x`).isAllowed,
      true,
    );
});

test("other rules replace the present ones, unless they are wrong", () => {
  const policies = Policies.of(permit(`in ${PATH}"a"`), "main");
  const other = Policies.of(permit(`in ${PATH}"a"`), "main");
  assert.equal(policies.decide(web, "read", "a/x").isAllowed, true);
  assert.throws(() => policies.replace(readPolicyRules(permit(`in ${PATH}"b/"`), "main")), PolicyError);
  assert.equal(policies.decide(web, "read", "a/x").isAllowed, true);
  policies.replace(readPolicyRules(permit(`in ${PATH}"b"`), "main"));
  assert.equal(policies.decide(web, "read", "a/x").isAllowed, false);
  assert.equal(policies.decide(web, "read", "b/x").isAllowed, true);
  assert.equal(other.decide(web, "read", "a/x").isAllowed, true);
});

test("labels count where a rule asks for them", () => {
  const policies = Policies.of(permit("", `when { context.labels.contains("ticket=7") }`), "main");
  assert.equal(policies.decide(web, "write", "a", { ticket: "7", more: "x" }).isAllowed, true);
  assert.equal(policies.decide(web, "write", "a", { ticket: "8" }).isAllowed, false);
  assert.equal(policies.decide(web, "write", "a").isAllowed, false);
});

// Random rules about paths of "a" and "b". No rule names "z", which stands for all other names.
const named = fc
  .array(fc.constantFrom("a", "b"), { minLength: 1, maxLength: 2 })
  .map((names) => `${PATH}"${names.join("/")}"`);
const scope = fc.oneof(
  fc.constantFrom("", `== Safefile::Volume::"main"`, `in Safefile::Volume::"main"`, "is Safefile::Path"),
  named.map((path) => `== ${path}`),
  named.map((path) => `in ${path}`),
  named.map((path) => `is Safefile::Path in ${path}`),
);
const who = fc.constantFrom(
  "",
  `== Safefile::Identity::"cn:eve"`,
  `in Safefile::Group::"g"`,
  `== Safefile::Identity::"anonymous"`,
);
const what = fc.constantFrom(
  "",
  `== Safefile::Action::"read"`,
  `in [Safefile::Action::"write", Safefile::Action::"lock"]`,
);
const condition = fc.oneof(
  fc.constantFrom("", `unless { principal in Safefile::Group::"h" }`, `when { context.labels.isEmpty() }`),
  fc.tuple(named, named).map(([left, right]) => `unless { resource == ${left} || resource in ${right} }`),
  fc.tuple(named, named).map(([left, right]) => `when { [${left}, ${right}].contains(resource) }`),
);
const rule = fc
  .tuple(fc.constantFrom("permit", "permit", "forbid"), who, what, scope, condition)
  .map(
    ([effect, principal, action, resource, rest]) =>
      `${effect} (principal ${principal}, action ${action}, resource ${resource}) ${rest};`,
  );
const CALLERS: readonly Caller[] = [
  nobody,
  { identity: "cn:eve", groups: ["h"] },
  { identity: "cn:bob", groups: ["x", "g"] },
  { identity: "cn:amy", groups: ["h", "g"] },
];

const below = (path: string): string[] => ["a", "b", "z"].map((name) => (path === "" ? name : `${path}/${name}`));
const universe = (path: string): string[] =>
  path.split("/").length >= 3 ? [path] : [path, ...below(path).flatMap(universe)];

/** Asks Cedar itself, with the whole chain of directories. */
function asked({ identity, groups }: Caller, action: Action, path: string): boolean {
  const volume = { type: "Safefile::Volume", id: "main" };
  const uidOf = (at: string) => (at === "" ? volume : { type: "Safefile::Path", id: at });
  const chain = path === "" ? [] : path.split("/").map((_, at, names) => names.slice(0, at + 1).join("/"));
  const principal = { type: "Safefile::Identity", id: identity || "anonymous" };
  const answer = statefulIsAuthorized({
    principal,
    action: { type: "Safefile::Action", id: action },
    resource: uidOf(path),
    context: { labels: [] },
    preparsedPolicySetId: "reference",
    entities: [
      { uid: principal, attrs: {}, parents: groups.map((id) => ({ type: "Safefile::Group", id })) },
      ...chain.map((at) => ({
        uid: uidOf(at),
        attrs: {},
        parents: [uidOf(at.slice(0, Math.max(0, at.lastIndexOf("/"))))],
      })),
    ],
  });
  assert(answer.type === "success");
  return answer.response.decision === "allow";
}

test("kept decisions and decisions for trees agree with asking for each path", () => {
  let compared = 0;
  fc.assert(
    fc.property(
      fc.array(rule, { minLength: 1, maxLength: 5 }),
      fc.constantFrom(...CALLERS),
      fc.constantFrom<Action>("read", "write"),
      (rules, caller, action) => {
        const text = rules.join("\n");
        let policies: Policies;
        try {
          policies = Policies.of(text, "main");
        } catch (error) {
          assert(error instanceof PolicyError);
          return;
        }
        assert.equal(preparsePolicySet("reference", { staticPolicies: text }).type, "success");
        const answers = new Map(universe("").map((path) => [path, asked(caller, action, path)]));
        for (const [path, isAllowed] of answers) {
          assert.equal(policies.decide(caller, action, path).isAllowed, isAllowed, `${action} ${path}`);
          // Below these, no rule names anything.
          if (path.split("/").length > 2) continue;
          const inside = universe(path).map((each) => answers.get(each));
          assert.equal(
            policies.decideTree(caller, action, path).isAllowed,
            inside.every(Boolean),
            `${action} all of ${path}`,
          );
          assert.equal(policies.mayAnywhereIn(caller, action, path), inside.some(Boolean), `${action} any of ${path}`);
          compared += 1;
        }
      },
    ),
    { numRuns: 300 },
  );
  assert(compared > 1_000, `only ${compared} trees were compared`);
});

test("a rule that takes a right away at a name covers its other normal forms, and a permit does not", () => {
  const nfc = "caf\u00e9";
  const nfd = "cafe�CC81�";
  const angstrom = "�E284AB�";
  const policies = Policies.of(
    `permit (principal, action, resource in Safefile::Path::"a") unless { resource in Safefile::Path::"a/\u00c5" };
    @id("no") forbid (principal, action, resource in Safefile::Path::"a/${nfc}/${nfc}");
    @id("odd") forbid (principal, action, resource == Safefile::Path::"a/b/${nfd}");
    permit (principal in Safefile::Group::"corp/web", action, resource in Safefile::Path::"${nfc}");
    permit (principal, action == Safefile::Action::"read", resource in Safefile::Path::"${nfd}/open");`,
    "main",
  );
  const no = { isAllowed: false, rules: ["no"] };
  for (const path of [`a/${nfd}/${nfd}`, `a/${nfc}/${nfd}/x`, `a/${nfd}/${nfc}/x`]) {
    assert.deepEqual(policies.decide(web, "read", path), no, path);
    assert.deepEqual(policies.decideBelow(web, "read", path), no, path);
    assert.equal(policies.mayAnywhereIn(web, "read", path), false, path);
  }
  assert.deepEqual(policies.decideTree(web, "read", `a/${nfd}`), no);
  assert.deepEqual(policies.decide(web, "read", `a/b/${nfc}`).rules, ["odd"]);
  const allowed = (path: string, caller = web) => policies.decide(caller, "read", path).isAllowed;
  assert.deepEqual([allowed(`a/${angstrom}/x`), allowed(`${nfd}/x`)], [false, false]);
  for (const path of [`a/${nfd}/x`, `a/b/${nfc}/x`, `${nfc}/x`]) assert.ok(allowed(path), path);
  assert.ok(allowed(`${nfd}/open/x`, nobody));
  assert.ok(policies.decideTree(web, "read", `a/${nfd}/x`).isAllowed);
});
