/** Rules with `*` decide as the same rules do when they are written out for each name. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, type DescMessage, ScalarType, toJsonString } from "@bufbuild/protobuf";
import { type ReflectMessage, reflect } from "@bufbuild/protobuf/reflect";
import { preparsePolicySet, statefulIsAuthorized } from "@cedar-policy/cedar-wasm/nodejs";
import type { Caller } from "../../services/access/caller.js";
import { PolicyError } from "../../services/access/policy-rules.js";
import type { Action } from "../../services/access/policy-schema.js";
import { Policies } from "../../services/access/policy-set.js";
import { CallerRights, rowOf } from "../../services/api/grpc/rights.js";
import { SERVICES } from "../../services/api/grpc/services.js";
import { SafeOperationError } from "../../services/errors/index.js";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { seeds } from "../support/seed.js";

const METHODS = SERVICES.flatMap((service) => service.methods);
const AMY: Caller = { identity: "cn:amy", groups: ["g"] };
/** No rule names "z". Rules have at most three names, so one more level shows all that they do. */
const NAMES = ["a", "b", "z"];
const DEPTH = 4;

type Random = () => number;
const pick = <T>(random: Random, all: readonly T[]): T => all[Math.floor(random() * all.length)] as T;
const pathOf = (random: Random, names: readonly string[], depthMax: number): string =>
  Array.from({ length: 1 + Math.floor(random() * depthMax) }, () => pick(random, names)).join("/");
const entity = (path: string) => `Safefile::Path::"${path}"`;
const filled = (pattern: string, names: readonly string[]): string[] =>
  pattern.includes("*") ? names.flatMap((name) => filled(pattern.replace("*", name), names)) : [pattern];

/** Random rules that name `named` and `*`, and the same with each of `all` in place of `*`. */
function rulesOf(random: Random, named: readonly string[], all: readonly string[]) {
  const short = ['permit (principal == Safefile::Identity::"cn:other", action, resource);'];
  const long = [...short];
  for (let count = 2 + Math.floor(random() * 5); count > 0; count--) {
    const [effect, operator] = [pick(random, ["permit", "permit", "forbid"]), pick(random, ["in", "in", "=="])];
    const who = pick(random, ["", "", 'in Safefile::Group::"g"', 'in Safefile::Group::"h"']);
    const what = pick(random, ["", "", '== Safefile::Action::"read"', '== Safefile::Action::"delete"']);
    const head = (scope: string) => `${effect} (principal ${who}, action ${what}, resource ${scope})`;
    const pattern = () => pathOf(random, [...named, "*", "*"], effect === "permit" ? 2 + Math.round(random()) : 3);
    const conditions = Array.from({ length: pick(random, [0, 0, 1, 2]) }, () => ({
      kind: pick(random, ["when", "unless", "unless"]),
      operator: pick(random, ["in", "=="]),
      path: pattern(),
    }));
    const tail = (expand: (path: string) => string[]) =>
      conditions.map(({ kind, operator, path }) => {
        const tests = expand(path).map((each) => `resource ${operator} ${entity(each)}`);
        return ` ${kind} { ${tests.join(" || ")} }`;
      });
    const path = random() < 0.25 ? undefined : pattern();
    const scopes = (paths: string[]) => (path ? paths.map((each) => `${operator} ${entity(each)}`) : [""]);
    short.push(`${head(scopes([path ?? ""])[0] as string)}${tail((each) => [each]).join("")};`);
    for (const scope of scopes(filled(path ?? "", all)))
      long.push(`${head(scope)}${tail((each) => filled(each, all)).join("")};`);
  }
  return { short: short.join("\n"), long: long.join("\n") };
}

const within = (path: string): string[] =>
  path.split("/").length === DEPTH
    ? [path]
    : [path, ...NAMES.flatMap((name) => within(path ? `${path}/${name}` : name))];

/** Asks Cedar itself about each single path, and judges a tree by all paths in it. */
function referenceOf(text: string): Policies {
  assert.equal(preparsePolicySet("reference", { staticPolicies: text }).type, "success");
  const uidOf = (id: string) => (id ? { type: "Safefile::Path", id } : { type: "Safefile::Volume", id: "main" });
  const principal = { type: "Safefile::Identity", id: AMY.identity };
  const known = new Map<string, boolean>();
  const allows = (action: Action, path: string): boolean => {
    const kept = known.get(`${action} ${path}`);
    if (kept !== undefined) return kept;
    const above = path ? path.split("/").map((_, at, names) => names.slice(0, at).join("/")) : [];
    const answer = statefulIsAuthorized({
      principal,
      action: { type: "Safefile::Action", id: action },
      resource: uidOf(path),
      context: { labels: [] },
      preparsedPolicySetId: "reference",
      entities: [
        { uid: principal, attrs: {}, parents: [{ type: "Safefile::Group", id: "g" }] },
        { uid: uidOf(path), attrs: {}, parents: above.map(uidOf) },
      ],
    });
    assert(answer.type === "success");
    known.set(`${action} ${path}`, answer.response.decision === "allow");
    return answer.response.decision === "allow";
  };
  const all = (pathsOf: (path: string) => string[]) => (_: Caller, action: Action, path: string) => ({
    isAllowed: pathsOf(path).every((each) => allows(action, each)),
    rules: [],
  });
  const reference: Partial<Policies> = {
    decide: all((path) => [path]),
    decideTree: all(within),
    decideUnnamed: all((path) => within(path ? `${path}/z` : "z")),
    mayAnywhereIn: (_, action, path) => within(path).some((each) => allows(action, each)),
  };
  return reference as Policies;
}

/** A request with random paths, flags, kinds and parts. */
function requestOf(random: Random, schema: DescMessage): ReflectMessage {
  const message = reflect(schema, create(schema));
  const chosen = schema.oneofs.map(({ fields }) => pick(random, fields));
  for (const field of schema.fields) {
    if (field.oneof && !chosen.includes(field)) continue;
    let value: unknown;
    if (field.fieldKind === "map" || field.message?.typeName.startsWith("google.")) continue;
    if (field.message) value = requestOf(random, field.message);
    else if (field.enum) value = pick(random, field.enum.values).number;
    else if (field.scalar === ScalarType.BOOL) value = random() < 0.5;
    else if (field.scalar === ScalarType.STRING && /^(paths?|.*_path|directory|tree)$/.test(field.name))
      value = pathOf(random, NAMES, DEPTH - 1);
    else if (schema.name === "AdoptFileRequest" && field.name === "name")
      value = Buffer.from(pick(random, [...NAMES, "."]));
    else continue;
    if (field.fieldKind === "list") message.get(field).add(value);
    else message.set(field, value);
  }
  return message;
}

function outcomeOf(check: () => void): string {
  try {
    check();
    return "allowed";
  } catch (error) {
    if (!(error instanceof SafeOperationError)) throw error;
    return error.reason;
  }
}

function usable(text: string): Policies | undefined {
  try {
    return Policies.of(text, "main");
  } catch (error) {
    assert(error instanceof PolicyError && /impossible/.test(error.message), String(error));
    return undefined;
  }
}

test("each RPC, and each filter of an answer, decides as by the rules written out", () => {
  const seen = new Map(METHODS.map((method) => [method, new Set<string>()]));
  const needy = new Set<unknown>();
  for (const seed of seeds(60)) {
    const random = randomFrom(seed);
    const { short, long } = rulesOf(random, ["a", "b"], NAMES);
    // Some runs take away from a caller who may do everything, so that each RPC is also allowed.
    const base = seed % 3 === 0 ? "\npermit (principal, action, resource);" : "";
    const policies = usable(short + base);
    if (!policies) continue;
    const both = [policies, referenceOf(long + base)];
    const same = <T>(what: () => string, ask: (each: Policies) => T): T => {
      const [ours, theirs] = both.map(ask);
      if (JSON.stringify(ours) !== JSON.stringify(theirs))
        assert.fail(`seed ${seed}: ${what()}: ${ours}\n${short}${base}`);
      return ours as T;
    };
    for (const method of METHODS)
      for (let round = 0; round < 3; round++) {
        const { message } = requestOf(random, method.input);
        if (rowOf(method).needs(message).length > 0) needy.add(method);
        const [outcome] = same(
          () => `${method.name} ${toJsonString(method.input, message)}`,
          (each) => {
            const rights = new CallerRights(each, AMY, method);
            return [outcomeOf(() => rights.admit(message)), outcomeOf(() => rights.confirmTrees())];
          },
        );
        seen.get(method)?.add(outcome as string);
      }
    for (const path of within("").filter((each) => each.split("/").length < DEPTH))
      same(
        () => `filters of ${path}`,
        (each) => {
          const rights = new CallerRights(each, AMY, METHODS[0] as (typeof METHODS)[0]);
          return [rights.mayRead(path), rights.mayReadAll(path), rights.mayReadIn(path), rights.mayReadUnnamed(path)];
        },
      );
  }
  for (const [method, outcomes] of seen)
    assert(outcomes.has("allowed") && outcomes.has("PERMISSION_DENIED") === needy.has(method), method.name);
});

test("a rule with * covers releases and other normal forms, and a tree is allowed only with all in it", () => {
  const [nfc, nfd] = ["\u00e9", "e\ufffdCC81\ufffd"];
  const names = ["a", "a.releases", "1", nfc, nfd];
  for (const seed of seeds(100)) {
    const random = randomFrom(seed);
    const { short } = rulesOf(random, ["a", nfc], []);
    const forbidden = pathOf(random, ["a", nfc, "*"], 3);
    const policies = usable(`${short}\nforbid (principal, action, resource in ${entity(forbidden)});`);
    if (!policies) continue;
    const allows = (path: string) => policies.decide(AMY, "read", path).isAllowed;
    for (const path of filled(forbidden, ["a", nfc, "z"])) {
      assert(!allows(`${path.replaceAll(nfc, nfd)}/x`), `seed ${seed}: ${path}`);
      assert(!allows(`${path}/x`.replace("/", ".releases/1/")), `seed ${seed}: ${path}`);
    }
    for (let round = 0; round < 300; round++) {
      const tree = pathOf(random, names, 3);
      const path = `${tree}/${pathOf(random, names, 3)}`;
      if (policies.decideTree(AMY, "read", tree).isAllowed) assert(allows(path), `seed ${seed}: ${path} in ${tree}`);
      if (allows(path)) assert(policies.mayAnywhereIn(AMY, "read", tree), `seed ${seed}: ${path} in ${tree}`);
    }
  }
});

test("an exception from a permit with * holds for the other names of a path", () => {
  const policies = Policies.of(
    `permit (principal, action, resource in ${entity("c/*/pub")}) unless { resource in ${entity("c/\u00e9/pub")} };
    permit (principal, action, resource in ${entity("sites")}) unless { resource in ${entity("sites/*/keys")} };`,
    "main",
  );
  const paths = ["c/e/pub/x", "c/e\ufffdCC81\ufffd/pub/x", "sites/a.releases/2/page", "sites/a.releases/2/keys/x"];
  assert.deepEqual(
    paths.map((path) => policies.decide(AMY, "read", path).isAllowed),
    [true, false, true, false],
  );
});
