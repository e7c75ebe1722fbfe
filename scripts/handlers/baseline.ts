/** How many blind handlers each file may still have. It holds no lines, so code can move within its file. */
export type Baseline = Readonly<Record<string, number>>;

type Found = ReadonlyMap<string, readonly number[]>;

/** A number that is too high is a problem, too: it would leave room for a new handler. */
export function problemsOf(found: Found, baseline: Baseline): string[] {
  return [...new Set([...found.keys(), ...Object.keys(baseline)])].flatMap((file) => {
    const lines = found.get(file) ?? [];
    const allowed = baseline[file] ?? 0;
    if (lines.length === allowed) return [];
    if (lines.length < allowed)
      return `${file}: has fewer blind handlers than its baseline. Run \`make shrink-baseline\`.`;
    return (
      `${file}:${lines.join(",")}: a new handler ignores its error and yields a value (${lines.length} found, ` +
      `${allowed} allowed). Handle only the errors that you expect, or use asHint; see CONTRIBUTING.md.`
    );
  });
}

/** Lowers the numbers to what was found. It never raises one, and adds no file. */
export const shrunk = (found: Found, baseline: Baseline): Baseline =>
  Object.fromEntries(
    Object.entries(baseline)
      .map(([file, allowed]) => [file, Math.min(allowed, found.get(file)?.length ?? 0)] as const)
      .filter(([, allowed]) => allowed > 0),
  );
