/** Turns the rules of an exclude file of rsync into patterns in the syntax of .gitignore. */

/**
 * The maximum number of `**` in one rule. Each `**` doubles the number of .gitignore patterns that the rule becomes.
 */
const DOUBLE_STARS_MAX = 6;

/** `- PATTERN` excludes and `+ PATTERN` includes. rsync also takes a pattern alone, as git does. */
const RULE = /^([-+]) (.*)$/s;

/**
 * Matches the rules of rsync's filter syntax other than `- ` and `+ `, such as `protect /a`. They are not valid in an
 * exclude file: rsync would take the whole line as a file name, so the rule would have no effect.
 */
const FILTER_RULE =
  /^(?:[-+][/!Csrpx,]+ |[PHSR] [/.*]|[.:][-+Cenw,]* |(?:exclude|include|protect|risk|hide|show|merge|dir-merge)(?:,\S*)? [/.*]|dir-merge )/;

/** Whether a line has a form that only rsync knows. Git would take it for the name of a file. */
export const isOfRsync = (line: string): boolean => RULE.test(line) || line === "!" || line.endsWith("/***");

export const isFilterRule = (line: string): boolean => FILTER_RULE.test(line);

export function ruleOf(line: string): { includes: boolean; pattern: string } {
  const [, sign, pattern = line] = RULE.exec(line) ?? [];
  return { includes: sign === "+", pattern: pattern.replace(/(?<!\\) +$/, "") };
}

/**
 * Converts one rsync pattern to .gitignore patterns that together match the same paths. Returns undefined if the
 * pattern has more than DOUBLE_STARS_MAX `**`.
 */
export function translated(pattern: string): string[] | undefined {
  if (pattern.endsWith("/***")) {
    const directory = translated(pattern.slice(0, -3));
    const below = translated(pattern.slice(0, -1));
    return directory && below && [...directory, ...below];
  }
  // In rsync, a backslash is literal unless the pattern has wildcards. In git it always escapes, so double it.
  const escaped = /[*?[]/.test(pattern) ? pattern : pattern.replaceAll("\\", "\\\\");
  // A single name means the same in both.
  if (/^[^/#!][^/]*\/?$/.test(escaped) && !escaped.includes("**")) return [escaped];
  // In rsync, a pattern without a leading slash matches at any depth, even if it contains a slash. Git needs `**/` for
  // that.
  const [start, rest] = escaped.startsWith("/") ? ["/", escaped.slice(1)] : ["**/", escaped.replace(/^\*\*+\//, "")];
  const [first, ...others] = rest.split(/(?<!\\)\*\*+/);
  if (others.length > DOUBLE_STARS_MAX) return undefined;
  // In rsync `**` matches slashes anywhere, but in git only as a whole path component. So `a**b` becomes two patterns:
  // `a*b` and `a*/**/*b`.
  return others.reduce(
    (heads, part) => heads.flatMap((head) => [`${head}*${part}`, `${head}*/**/*${part}`]),
    [`${start}${first}`],
  );
}
