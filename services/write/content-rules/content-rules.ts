import { LRUCache } from "lru-cache";
import type { NamedFiles } from "../../config/named-files.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { ParserProcess } from "./parser-process.js";
import { Parsers, type ParsersLimits } from "./parsers.js";
import { type Checkers, PathRules } from "./path-rules.js";
import type { Rule } from "./rule.js";
import { readRules } from "./rules-file.js";
import { SETTING } from "./schema-files.js";

export interface ContentSettings extends ParsersLimits {
  readonly contentRulesFile?: string | undefined;
  readonly parseBytesMax: number;
}

/** How many results are kept, at a few hundred bytes each. */
const RESULTS_MAX = 10_000;

/** The rules about what files may hold, as `contentRulesFile` has them at the moment. */
export class ContentRules {
  private constructor(
    private readonly rules: { readonly value: readonly Rule[] },
    private readonly checkers: Checkers,
  ) {}

  /** Undefined for a replica without rules. Throws NamedFileError. */
  static async open(settings: ContentSettings, files: NamedFiles): Promise<ContentRules | undefined> {
    const { contentRulesFile, parseBytesMax } = settings;
    if (contentRulesFile === undefined) return undefined;
    const rules = await files.open(SETTING, async (read) => {
      // A process of its own: behind the contents that wait, a schema would hold up the renewal of certificates, too.
      using parser = new ParserProcess(settings);
      return await readRules(contentRulesFile, read, parser);
    });
    const parsers = new Parsers(settings);
    return new ContentRules(rules, { parsers, parseBytesMax, results: new LRUCache(entriesAtMost(RESULTS_MAX)) });
  }

  /** Undefined when no rule applies to `path`. A link may stand for a directory, and so for the files below it. */
  at(path: string, isLink = false): PathRules | undefined {
    const rules = this.rules.value.filter(({ globs }) => globs.select(path) || (isLink && globs.leadsThrough(path)));
    return rules.length > 0 ? new PathRules(path, rules, this.checkers) : undefined;
  }
}
