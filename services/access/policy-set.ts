import { createHash } from "node:crypto";
import { preparsePolicySet, statefulIsAuthorized } from "@cedar-policy/cedar-wasm/nodejs";
import { ancestorsOf, type FilePath, isBelow, isWithin, parentOf } from "../model/paths/path.js";
import { shownOf } from "../model/paths/release.js";
import { comparable, hasEscapes } from "../model/paths/spelling.js";
import { type Caller, isDoubtful, mayStandFor } from "./caller.js";
import { type Rules, readPolicyRules } from "./policy-rules.js";
import { type Action, ANONYMOUS, ANYBODY, typeOf } from "./policy-schema.js";

export interface Decision {
  readonly isAllowed: boolean;
  /** The names of the rules that decided. Empty if the call is denied only because no rule permits it. */
  readonly rules: readonly string[];
}

/** Labels that the caller attaches to its call. They are not authenticated. */
export type Labels = Readonly<Record<string, string>>;

/**
 * A class of paths that all get the same decision. `named` is a path that a rule mentions, or "" for the volume. With
 * `isItself`, the class is that path alone. Otherwise it is the paths below `named`, except those at or below another
 * path that a rule mentions.
 */
interface Resource {
  readonly named: string;
  readonly isItself: boolean;
}

/** Capacity of the decision cache. Each path that a rule names needs a few entries. */
const KEPT_MAX = 10_000;
/** Longer cache keys are hashed, since callers control their length through labels. */
const KEY_LENGTH_MAX = 1_024;
/** Placeholder for every path or identity that no rule names. It is not a valid name in a rule. */
const UNNAMED = "";

/** The command also runs this code, on Node 20.9, which lacks `crypto.hash`. */
const sha256Of = (text: string): string => createHash("sha256").update(text).digest("hex");

/**
 * Evaluates the Cedar rules of one policy file, and caches the decisions.
 *
 * Invariant: a decision depends only on the action, the labels, and those identities, groups and paths that rules name.
 * Paths have no attributes, so they fall into a few equivalence classes (`Resource`). One cached decision serves a
 * whole class, and a subtree is authorized by checking its classes, without reading the volume.
 */
export class Policies {
  private static made = 0;
  /**
   * The id under which Cedar keeps the parsed rules. Cedar never frees them, so each reload reuses the id to replace
   * the previous rules.
   */
  private readonly cedarName = `policies-${++Policies.made}`;
  private readonly kept = new Map<string, Decision>();
  private namedLengthMax = 0;
  /** The paths that rules name, grouped by their Unicode-normalized form. */
  private forms = new Map<string, string[]>();
  private namesEscapes = false;
  private digest = "";
  private namesKnown = new WeakMap<Caller, readonly [identity: string, ...groups: string[]]>();

  /** Incremented on each reload, so that long-running calls know when to recheck their rights. */
  version = 0;

  constructor(private rules: Rules) {
    this.replace(rules);
  }

  /** Throws PolicyError when the rules cannot be used. */
  static of(text: string, volume: string): Policies {
    return new Policies(readPolicyRules(text, volume));
  }

  /** Replaces the rules, and clears the cached decisions. */
  replace(rules: Rules): void {
    const answer = preparsePolicySet(this.cedarName, { staticPolicies: rules.texts });
    if (answer.type === "failure") throw new Error(`Cedar refuses checked rules: ${answer.errors[0]?.message}`);
    this.rules = rules;
    this.namedLengthMax = [...rules.paths].reduce((max, { length }) => Math.max(max, length), 0);
    // Group the paths by hand. The command-line client also runs this code, on Node 20, which lacks `Map.groupBy`.
    const forms = new Map<string, string[]>();
    for (const path of rules.paths) forms.set(comparable(path), [...(forms.get(comparable(path)) ?? []), path]);
    this.forms = forms;
    this.namesEscapes = [...rules.paths].some(hasEscapes);
    this.digest = sha256Of(JSON.stringify(rules.texts));
    this.version += 1;
    this.kept.clear();
    this.namesKnown = new WeakMap();
    // Warm up Cedar: its first evaluation is many times slower than later ones.
    this.ask([UNNAMED], "read", { named: "", isItself: true }, {});
  }

  /**
   * The paths that rules mention, sorted. Only at these paths can rights differ from those in the rest of the volume.
   */
  get paths(): string[] {
    return [...this.rules.paths].sort();
  }

  /**
   * Sample callers that cover the rules. The first stands for everybody whom no rule mentions. Then comes one caller
   * for each identity and each group that a rule mentions.
   */
  get callers(): Caller[] {
    const identities = [ANYBODY, ...[...this.rules.identities].sort()];
    return [
      ...identities.map((identity) => ({ identity: identity === ANONYMOUS ? "" : identity, groups: [] })),
      ...[...this.rules.groups].sort().map((group) => ({ identity: ANYBODY, groups: [group] })),
    ];
  }

  /** Names all that the decisions for `caller` depend on, apart from labels. */
  digestFor(caller: Caller): string {
    return sha256Of(JSON.stringify([this.digest, this.namesOf(caller)]));
  }

  /** Whether `caller` may do `action` to `path`, or to the volume when that is "". */
  decide(caller: Caller, action: Action, path: string, labels: Labels = {}): Decision {
    const decision = this.at(caller, action, this.resourceOf(path), labels);
    const others = [...this.formsAbove(path, true), ...this.deployed(path, "path")];
    return this.unlessExcepted(decision, caller, action, others, labels);
  }

  /** Like `decide`, for an arbitrary path below `path` that no rule names. */
  decideBelow(caller: Caller, action: Action, path: string, labels: Labels = {}): Decision {
    const decision = this.at(caller, action, this.below(path), labels);
    const others = [...this.formsAbove(path, false), ...this.deployed(path, "below")];
    return this.unlessExcepted(decision, caller, action, others, labels);
  }

  /** Whether `caller` may do `action` on `path` and on every possible path below it. */
  decideTree(caller: Caller, action: Action, path: string, labels: Labels = {}): Decision {
    let decision = this.decide(caller, action, path, labels);
    for (const resource of this.resourcesBelow(path)) {
      if (!decision.isAllowed) return decision;
      decision = this.at(caller, action, resource, labels);
    }
    const others = [...this.formsAbove(path, false), ...this.formsBelow(path), ...this.deployed(path, "tree")];
    return this.unlessExcepted(decision, caller, action, others, labels);
  }

  /** Whether `caller` may do `action` on `path`, or on at least one possible path below it. */
  mayAnywhereIn(caller: Caller, action: Action, path: string): boolean {
    if (this.decide(caller, action, path).isAllowed) return true;
    for (const resource of this.resourcesBelow(path)) {
      const decision = this.at(caller, action, resource, {});
      if (this.unlessExcepted(decision, caller, action, this.formsAbove(path, false), {}).isAllowed) return true;
    }
    return false;
  }

  /**
   * Turns an allow into a deny if the rules specifically deny an alias of the path, so that a rule cannot be bypassed
   * through another name. An alias never grants a right. `others` are the aliases, of two kinds:
   *
   * - The same path in another Unicode normal form, which looks identical.
   * - The path through the symlink of a deploy. A deploy points the symlink `site` at a *release* directory such as
   *   `site.releases/3`, so `site/a` is an alias of `site.releases/3/a`.
   *
   * An alias is specifically denied if a `forbid` matches it, or if it is denied while its siblings are allowed.
   */
  private unlessExcepted(
    decision: Decision,
    caller: Caller,
    action: Action,
    others: readonly Resource[],
    labels: Labels,
  ): Decision {
    if (!decision.isAllowed) return decision;
    for (const resource of others) {
      const other = this.at(caller, action, resource, labels);
      if (other.isAllowed) continue;
      const around = this.below(parentOf(resource.named as FilePath));
      if (other.rules.length > 0 || this.at(caller, action, around, labels).isAllowed) return other;
    }
    return decision;
  }

  /**
   * For a path in a release, such as `site.releases/3/a`, returns the resources of its alias `site/a`. `extent` selects
   * the alias itself, the paths below it, or both. Returns an empty list for a path outside of releases.
   */
  private deployed(path: string, extent: "path" | "below" | "tree"): Resource[] {
    const { path: shown, from } = shownOf(path) ?? {};
    if (shown === undefined) return [];
    // Only entries inside a release have an alias. The directory `site.releases/3` is no alias of the symlink `site`.
    const itself = from === "entry" ? [this.resourceOf(shown), ...this.formsAbove(shown, true)] : [];
    if (extent === "path") return itself;
    if (extent === "below") return from === "releases" ? [] : [this.below(shown), ...this.formsAbove(shown, false)];
    return [...itself, ...this.resourcesBelow(shown), ...this.formsAbove(shown, false), ...this.formsBelow(shown)];
  }

  /** The resources that rules name at or above `path`, but in a different Unicode normal form. */
  private formsAbove(path: string, isItself: boolean): Resource[] {
    if (!this.namesEscapes && !hasEscapes(path)) return [];
    const text = comparable(path);
    return [text, ...ancestorsOf(text)].flatMap((above) =>
      (this.forms.get(above) ?? [])
        .filter((named) => !isWithin(path, named))
        .map((named) => ({ named, isItself: isItself && above === text })),
    );
  }

  /** Like `formsAbove`, for resources below `path`. */
  private formsBelow(path: string): Resource[] {
    if (!this.namesEscapes && !hasEscapes(path)) return [];
    const text = comparable(path);
    return [...this.forms]
      .flatMap(([form, paths]) => (isBelow(form, text) ? paths : []))
      .filter((named) => !isBelow(named, path))
      .flatMap((named) => [true, false].map((isItself) => ({ named, isItself })));
  }

  private resourceOf(path: string): Resource {
    return path === "" || this.rules.paths.has(path) ? { named: path, isItself: true } : this.below(path);
  }

  private below(path: string): Resource {
    // Find the deepest path at or above `path` that a rule names. Ancestors longer than the longest named path cannot
    // match, so cut them off first. Looking up every ancestor of a very deep path would hash up to 64 KiB.
    const start = path.slice(0, this.namedLengthMax + 1);
    const named = [start, ...ancestorsOf(start)].find((each) => this.rules.paths.has(each)) ?? "";
    return { named, isItself: false };
  }

  private *resourcesBelow(path: string): Generator<Resource> {
    yield this.below(path);
    for (const named of this.rules.paths) {
      if (path !== "" && !isBelow(named, path)) continue;
      yield { named, isItself: true };
      yield { named, isItself: false };
    }
  }

  private at(caller: Caller, action: Action, resource: Resource, labels: Labels): Decision {
    const names = this.namesOf(caller);
    const said = this.rules.readLabels ? Object.entries(labels).sort() : [];
    const text = JSON.stringify([action, resource.named, resource.isItself, names, said]);
    const key = text.length <= KEY_LENGTH_MAX ? text : sha256Of(text);
    const known = this.kept.get(key);
    if (known) return known;
    const decision = this.askInDoubt(names, action, resource, this.rules.readLabels ? labels : {});
    if (this.kept.size >= KEPT_MAX) this.kept.clear();
    this.kept.set(key, decision);
    return decision;
  }

  /**
   * Reduces a caller to the names that can affect a decision. An identity that no rule mentions becomes `UNNAMED`. A
   * group is kept only if a rule mentions it, or if the caller's membership is uncertain.
   */
  private namesOf(caller: Caller): readonly [identity: string, ...groups: string[]] {
    const known = this.namesKnown.get(caller);
    if (known) return known;
    const identity = caller.identity || ANONYMOUS;
    const groups = caller.groups.filter((group) => this.rules.groups.has(group) || isDoubtful(group)).sort();
    const names = [this.rules.identities.has(identity) ? identity : UNNAMED, ...groups] as const;
    this.namesKnown.set(caller, names);
    return names;
  }

  /**
   * Evaluates the rules for a caller whose membership in some groups is uncertain. The action must be allowed in every
   * one of these cases: without the uncertain groups, with each of them alone, and with all of them.
   */
  private askInDoubt(
    [identity, ...groups]: readonly [identity: string, ...groups: string[]],
    action: Action,
    resource: Resource,
    labels: Labels,
  ): Decision {
    const certain = groups.filter((group) => !isDoubtful(group));
    const doubtful = groups.filter(isDoubtful);
    const decision = this.ask([identity, ...certain], action, resource, labels);
    if (!decision.isAllowed || doubtful.length === 0) return decision;
    const possible = [...this.rules.groups].filter((group) => doubtful.some((each) => mayStandFor(each, group)));
    for (const more of [...possible.map((group) => [group]), possible]) {
      const other = this.ask([identity, ...certain, ...more], action, resource, labels);
      if (!other.isAllowed) return other;
    }
    return decision;
  }

  private ask(
    [identity, ...groups]: readonly [identity: string, ...groups: string[]],
    action: Action,
    { named, isItself }: Resource,
    labels: Labels,
  ): Decision {
    const principal = { type: typeOf("Identity"), id: identity };
    const volume = { type: typeOf("Volume"), id: this.rules.volume };
    const isVolume = named === "" && isItself;
    const resource = isVolume ? volume : { type: typeOf("Path"), id: isItself ? named : UNNAMED };
    const above = isVolume
      ? []
      : [...this.pathsAbove(named, isItself).map((id) => ({ type: typeOf("Path"), id })), volume];
    const answer = statefulIsAuthorized({
      principal,
      action: { type: typeOf("Action"), id: action },
      resource,
      context: { labels: Object.entries(labels).map(([key, value]) => `${key}=${value}`) },
      preparsedPolicySetId: this.cedarName,
      entities: [
        { uid: principal, attrs: {}, parents: groups.map((id) => ({ type: typeOf("Group"), id })) },
        { uid: resource, attrs: {}, parents: above },
      ],
    });
    if (answer.type === "failure") return { isAllowed: false, rules: [] };
    const { decision, diagnostics } = answer.response;
    // Fail closed: Cedar skips a rule that it cannot evaluate, even if that rule is a `forbid`.
    if (diagnostics.errors.length > 0)
      return { isAllowed: false, rules: diagnostics.errors.map(({ policyId }) => policyId) };
    return { isAllowed: decision === "allow", rules: diagnostics.reason.toSorted() };
  }

  /** The ancestors of a resource that occur in rules. */
  private pathsAbove(named: string, isItself: boolean): string[] {
    const above = isItself ? ancestorsOf(named) : [named, ...ancestorsOf(named)];
    return above.filter((path) => this.rules.paths.has(path));
  }
}
