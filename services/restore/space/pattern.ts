import { posix } from "node:path";
import type { Verdict } from "../../capture/verdicts/verdict.js";
import type { Items } from "../../model/async/sequences.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";

/** What was done to a file, in terms that are the same for all files which one program has damaged. */
export interface Traits {
  /** The verdict from a comparison with the files that the content may have replaced. */
  readonly verdict: Verdict;
  /** The verdict on its bytes alone. */
  readonly look: Verdict;
  readonly naming: "same name" | "added suffix" | "other name" | "new file";
  /** The last suffix of a name that is not the old one. */
  readonly suffix: string;
}

/** The classes of contents, from the least worth to the most. `docs/internals/restore-space.md` defines them. */
export const WORTH = { accident: 0, likeAccident: 1, otherDamage: 2, opaque: 3, unknown: 4, sound: 5 } as const;

/** How the name of a content relates to the names of the files that it may have replaced. */
export function namingOf(path: string, originals: readonly string[]): Pick<Traits, "naming" | "suffix"> {
  const suffix = posix.extname(path);
  if (originals.length === 0) return { naming: "new file", suffix };
  if (originals.includes(path)) return { naming: "same name", suffix: "" };
  return { naming: originals.some((each) => path.startsWith(each)) ? "added suffix" : "other name", suffix };
}

const kindOf = ({ verdict, look, naming }: Traits): string => `${verdict}, ${look}, ${naming}`;
const keyOf = (traits: Traits): string => `${kindOf(traits)}, ${traits.suffix}`;

/**
 * The pattern of an accident: what was done to the most files. A program damages many files in the same way, so a file
 * that differs from them is more likely work, whatever its verdict. This is a guess, and it only orders the drops.
 */
export class AccidentPattern {
  private readonly kinds = new Map<string, { readonly verdict: Verdict; count: number; ofOneSuffixMax: number }>();
  /** Undefined if the accident is a deletion, which leaves no contents. */
  private kind: string | undefined;

  private constructor(private readonly bySuffix: SpillMap<string, number>) {}

  /** `vanished` is the number of missing files that have no known successor. */
  static async of(spill: Spill, contents: Items<Traits>, vanished: number): Promise<AccidentPattern> {
    const pattern = new AccidentPattern(spill.map());
    let deleted = vanished;
    for await (const traits of contents) {
      const { verdict } = traits;
      if (verdict !== "ruined" && verdict !== "opaque") continue;
      if (verdict === "opaque") deleted -= 1;
      const ofSuffix = (await pattern.countLike(traits)) + 1;
      await pattern.bySuffix.set(keyOf(traits), ofSuffix);
      const { count = 0, ofOneSuffixMax = 0 } = pattern.kinds.get(kindOf(traits)) ?? {};
      pattern.kinds.set(kindOf(traits), {
        verdict,
        count: count + 1,
        ofOneSuffixMax: Math.max(ofOneSuffixMax, ofSuffix),
      });
    }
    let most = Math.max(0, deleted);
    for (const [kind, { verdict, count }] of pattern.kinds) {
      // An opaque file shows no damage itself. It counts only if it can be a missing file under a random name.
      const files = verdict === "ruined" ? count : Math.min(count, vanished);
      if (files > most || (files === most && verdict === "ruined")) [pattern.kind, most] = [kind, files];
    }
    return pattern;
  }

  /** How many contents have the same traits. Zero for those that do not look like damage. */
  async countLike(traits: Traits): Promise<number> {
    return (await this.bySuffix.get(keyOf(traits))) ?? 0;
  }

  async worthOf(traits: Traits): Promise<number> {
    const { verdict, look } = traits;
    if (await this.has(traits)) return verdict === "ruined" ? WORTH.accident : WORTH.likeAccident;
    if (verdict !== "ruined") return WORTH[verdict];
    // Bytes that compress are not encrypted. Outside the pattern, they are more likely an archive or a conversion.
    return look === "opaque" ? WORTH.otherDamage : WORTH.unknown;
  }

  private async has(traits: Traits): Promise<boolean> {
    const ofKind = this.kinds.get(kindOf(traits));
    if (!ofKind || kindOf(traits) !== this.kind) return false;
    // A suffix is part of the pattern only if most files have it. Some programs give each file its own.
    const { count, ofOneSuffixMax } = ofKind;
    return 2 * ofOneSuffixMax <= count || (await this.countLike(traits)) === ofOneSuffixMax;
  }
}
