import { Glob, GlobError } from "../../services/model/patterns/glob.js";
import { type FuzzTarget, mutated } from "./target.js";

const GLOBS = [
  "**/*.txt",
  "+(*).txt",
  "a/{b,c/*}/[a-z]?",
  "!(*.log)",
  "@(a|b)*(c)/**",
  "{1..20}/[[:digit:]]",
  "\\*é😀",
];
const WORDS = [..."*?/[]{}()|,!^-\\a", "**", "+(", "*(", "!(", "@(", "?(", "..", "[:alpha:]", "{1..99999999}"];
const PATHS = ["a/b/c.txt", "a".repeat(255), `${"a/".repeat(63)}a`, Array(8).fill("a".repeat(255)).join("/"), "é😀"];

/** Parses globs, some of them repeated or nested many times, and matches the longest paths that a volume can have. */
export const globTarget: FuzzTarget = async () => async (rng) => {
  const times = rng.of([1, 1, 1, 5, 60]);
  const inner = String(mutated(rng, Buffer.from(rng.of(GLOBS)), WORDS));
  const [open, close] = rng.of([
    [inner, ""],
    ["{a,", "}"],
    ["*(", ")"],
    ["!(", ")"],
  ] as const);
  try {
    const glob = Glob.parse(open.repeat(times - 1) + inner + close.repeat(times - 1));
    glob.matches(rng.of(PATHS), rng.chance(0.5));
    return "taken";
  } catch (error) {
    if (!(error instanceof GlobError)) throw error;
    return "refused";
  }
};
