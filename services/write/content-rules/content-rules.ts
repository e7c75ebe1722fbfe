import { LRUCache } from "lru-cache";
import type { NamedFiles } from "../../config/named-files.js";
import { ContentRejectedError } from "../../errors/index.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { shownOf } from "../../model/paths/release.js";
import { ParserProcess } from "./parser-process.js";
import { Parsers, type ParsersLimits } from "./parsers.js";
import { type Checkers, PathRules } from "./path-rules.js";
import type { Rule } from "./rule.js";
import { readContentRules } from "./rules-file.js";
import { SETTING } from "./schema-files.js";

export interface ContentSettings extends ParsersLimits {
  readonly contentRulesFile?: string | undefined;
  readonly parseBytesMax: number;
}

/** The size of the cache of check results. An entry takes a few hundred bytes. */
const RESULTS_MAX = 10_000;

/** The rules about what files may hold, as `contentRulesFile` has them at the moment. */
export class ContentRules {
  private constructor(
    private readonly rules: { readonly value: readonly Rule[] },
    private readonly checkers: Checkers,
  ) {}

  /** Loads the rules. Undefined if no `contentRulesFile` is configured. Throws NamedFileError. */
  static async open(settings: ContentSettings, files: NamedFiles): Promise<ContentRules | undefined> {
    const { contentRulesFile, parseBytesMax } = settings;
    if (contentRulesFile === undefined) return undefined;
    const rules = await files.open(SETTING, async (read) => {
      // Compile the schemas in a dedicated process, instead of waiting for the pool that checks file contents. This
      // callback runs whenever the configuration files are reloaded, and they are reloaded together. So a wait here
      // would also delay new TLS certificates.
      using parser = new ParserProcess(settings);
      return await readContentRules(contentRulesFile, read, parser);
    });
    const parsers = new Parsers(settings);
    return new ContentRules(rules, { parsers, parseBytesMax, results: new LRUCache(entriesAtMost(RESULTS_MAX)) });
  }

  /**
   * The rules that apply to `path`; undefined if there are none. A deployment stores its files in a release directory,
   * and makes them visible through a symlink at the deployed path. So a file in a release directory also gets the rules
   * of the path under which it will be visible (`shownOf`).
   */
  at(path: string): PathRules | undefined {
    const shown = shownOf(path);
    const also = shown?.from === "releases" ? undefined : shown?.path;
    const rules = this.rules.value.filter(({ globs }) => globs.select(path) || (also && globs.select(also)));
    return rules.length > 0 ? new PathRules(path, rules, this.checkers) : undefined;
  }

  /** The names of the rules that may apply at or below `path`. */
  namesIn(path: string): string[] {
    const reaches = ({ globs }: Rule) => namesOf(path).some((name) => globs.select(name) || globs.reachBelow(name));
    return this.rules.value.filter(reaches).map(({ name }) => name);
  }

  /**
   * Throws CONTENT_REJECTED if a symlink at `path` could bypass a rule: a later write to the link's destination would
   * appear under `path` without being checked. Rules with `linksAllowed` are exempt. `destination` is undefined if the
   * link's target cannot be resolved lexically within the volume.
   */
  checkLink(path: string, destination: string | undefined, leadsToFile: boolean): void {
    const there = destination === undefined ? [undefined] : namesOf(destination);
    const shown = shownOf(destination ?? "");
    const escapes = ({ globs }: Rule, name: string): boolean => {
      // A deployed path is a symlink to its current release directory. That link is safe, because `at` applies the
      // deployed path's rules to the release directory, too.
      if (shown?.from === "release" && shown.path === name) return false;
      if (globs.select(name) || globs.leadsThrough(name)) return true;
      return !leadsToFile && globs.reachBelow(name) && !there.some((other) => globs.holdAlsoIn(name, other));
    };
    const rule = this.rules.value.find(
      (each) => !each.linksAllowed && namesOf(path).some((name) => escapes(each, name)),
    );
    const problem = "it is a symbolic link to where the rule does not check changes, and the rule allows none";
    if (rule) throw new ContentRejectedError({ path, rule: rule.name, check: "linksAllowed", problem });
  }
}

/** The path itself and, for a path in a release directory, the path under which it is deployed. */
const namesOf = (path: string): string[] => [path, shownOf(path)?.path ?? []].flat();
