/**
 * Detects *foreign* excludes: patterns in another tool's syntax, or with a path of the host. Safefile reads them as
 * literal names, so they match nothing. It cannot reject them, because they are valid globs. Instead it
 * warns, and does not delete the files that the patterns were probably meant to protect.
 */
import { parseExclude } from "./exclude.js";

/** The longest pattern that is checked. People do not write longer ones, and some checks take quadratic time. */
const LENGTH_MAX = 1_024;
const CHOICES_MAX = 32;
const SHOWN_LENGTH_MAX = 200;

/** A glob, or a line of a .gitignore. */
export interface Pattern {
  readonly text: string;
  readonly isLine: boolean;
}

/** `path` is the directory in the volume that patterns are relative to. `hostRoot` is the volume's path on the host. */
interface Root {
  readonly path: string;
  readonly hostRoot?: string;
}

interface Form {
  readonly shape: RegExp;
  readonly why: string;
  /** The same text is correct in a glob. So it counts as foreign only if it is a line of a .gitignore. */
  readonly suitsGlobs?: true;
  /**
   * Translates the pattern into the .gitignore lines that were probably meant. The default removes what `shape`
   * matches.
   */
  readonly meant?: (text: string) => string | string[];
}

const FORMS: readonly Form[] = [
  {
    shape: /^(~|\$[A-Z_]+|\$\{\w+\}|%\w+%)[/\\]./,
    why: "begins with a variable, which is not expanded: write the path within the tree",
    meant: (text) => text.replaceAll("\\", "/").replace(/^[^/]*/, "**"),
  },
  {
    shape: /^(syntax: .*|(glob|rootglob|regexp|path|re|sh|fm|pp|pf):)/,
    why: "is written for Mercurial or Borg: write a pattern of .gitignore",
  },
  {
    shape: /^(\(\?d\))?\(\?i\)/,
    why: "is written for Syncthing: leave out the prefix, and write each letter in both cases, as in *.[Ll][Oo][Gg]",
    meant: (text) =>
      text.replace(/^(\(\?.\))+/, "").replace(/[a-z]/gi, (each) => `[${each.toLowerCase()}${each.toUpperCase()}]`),
  },
  { shape: /^\(\?d\)/, why: "is written for Syncthing: leave out the prefix" },
  {
    shape: /^\^|\\\.\w+\$$/,
    why: "seems to be a regular expression: write a pattern of .gitignore",
    meant: (text) =>
      `**/*${text}*`
        .replace("**/*^", "/")
        .replace(/\$\*$/, "")
        .replace(/(?<!\\)\.[*+]/g, "*"),
  },
  {
    shape: /(?<!\\)\{[^{},]*,[^{}]*\}/,
    why: "has braces, which are plain characters here: write one line for each choice",
    suitsGlobs: true,
    meant(text) {
      const [, before, choices = "", after] = /^(.*?)\{([^{}]*)\}(.*)$/s.exec(text) ?? [];
      return choices.split(",", CHOICES_MAX).map((choice) => `${before}${choice}${after}`.replace(/\{[^{}]*\}/g, "*"));
    },
  },
  {
    shape: /[\w:*]\\(\w|$)/,
    why: "has a backslash, which separates no directories: write /",
    meant: (text) => text.replace(/^\w:/, "").replaceAll("\\", "/"),
  },
  {
    shape: /^(["']).*\1$/,
    why: "has quotation marks, which count as part of the name: leave them out",
    suitsGlobs: true,
    meant: (text) => text.slice(1, -1),
  },
  { shape: /(?<=[^\\\s])\s+#\s.*/, why: "has a comment, which counts as part of the name: give it a line of its own" },
  {
    shape: /^\s|[\t\u00a0]$/,
    why: "begins or ends with white space, which counts as part of the name: remove it, or put it in []",
    meant: (text) => text.trim(),
  },
];

/**
 * Further foreign syntaxes. The CLI corrects these itself when it reads an exclude file, so `whyForeign` skips them.
 * The service still checks for them, because other clients send patterns as they are.
 */
const CONVERTED: readonly Form[] = [
  { shape: /^[-P] (?=\S)/, why: "is a rule of rsync, and is read as a name: leave out the prefix" },
  { shape: /^\+ \S.*/, why: "is a rule of rsync, and is read as a name: write an exception with ! in a .gitignore" },
  { shape: /^\.(?=\/)/, why: "begins with ./, and so matches nothing: leave out the dot", suitsGlobs: true },
  { shape: /(?<!Icon\r?)\r$/, why: "ends with a carriage return, which counts as part of the name: end lines with LF" },
  { shape: /^\.\.\/.*/, why: "leads out of the tree, and so matches nothing: write the path within the tree" },
];
const ALL_FORMS: readonly Form[] = [...CONVERTED, ...FORMS];

const formOf = ({ text, isLine }: Pattern, forms = ALL_FORMS): Form | undefined =>
  text.length > LENGTH_MAX
    ? undefined
    : forms.find(({ shape, suitsGlobs }) => (isLine || !suitsGlobs) && shape.test(text));

/** Explains, for the CLI, why a line is foreign; undefined for an ordinary line. */
export const whyForeign = (text: string): string | undefined => formOf({ text, isLine: true }, FORMS)?.why;

/**
 * Splits the excludes of a request into single globs and .gitignore lines. It skips entries with an `in:` prefix
 * (exclude.ts), which are not relative to the request's path.
 */
export const patternsIn = (exclude: readonly string[]): Pattern[] =>
  exclude.map(parseExclude).flatMap(({ tree, isGitignore: isLine, text }) => {
    const texts = isLine ? [...new Set(text.split("\n"))].filter((line) => line.trim() && line[0] !== "#") : [text];
    return tree === undefined ? texts.map((each) => ({ text: each, isLine })) : [];
  });

function sentenceOf(text: string, why: string): string {
  const shown = JSON.stringify(text.slice(0, SHOWN_LENGTH_MAX));
  return `The exclude ${shown} ${why.slice(0, 2 * SHOWN_LENGTH_MAX).toWellFormed()}.`;
}

export function syntaxWarningOf({ text, isLine }: Pattern): string | undefined {
  const form = formOf({ text: text.replace(/^!/, ""), isLine });
  return form && sentenceOf(text, form.why);
}

export const hostWarningOf = ({ text }: Pattern, meant: string): string =>
  sentenceOf(text, `counts from the top of the tree. If it is a path of the host or the volume, write ${meant}`);

/** Whether a warning was made by `syntaxWarningOf` or `hostWarningOf`. */
export const isExcludeWarning = (sentence: string): boolean => sentence.startsWith('The exclude "');

/**
 * Returns patterns for what other tools would exclude with `pattern`. There are four such readings:
 *
 * - Foreign syntax is translated.
 * - A glob without a slash matches at any depth.
 * - `DIR/*` matches everything below DIR.
 * - A path is relative to the root of the volume or of the host.
 */
export function otherReadingsOf(pattern: Pattern, root: Root): Pattern[] {
  const { text, isLine } = pattern;
  if (/^!|!\(/.test(text) || /^[./]*$/.test(text)) return [];
  const form = formOf(pattern);
  const meant = form ? [form.meant?.(text) ?? text.replace(form.shape, "")].flat() : [];
  const behind = (each: string) => behindTree(root, each) ?? [];
  const lines = [...meant, ...(isLine ? [text, ...meant] : meant).flatMap(behind)];
  const globs = isLine ? [] : [text, behind(text)].flat();
  const widened = (glob: string) => (/\/[^/]/.test(glob) ? glob.replace(/\/\*$/, "/*/**") : `**/${glob}`);
  return [
    ...lines.filter((line) => /^[^!]/.test(line)).map((line) => ({ text: line, isLine: true })),
    ...globs.map((glob) => ({ text: widened(glob), isLine: false })),
  ];
}

/**
 * Strips the tree's own path from the start of a pattern. If the tree is `site`, both `site/uploads` and
 * `/srv/data/site/uploads` give `/uploads`. Undefined if the pattern has no such prefix.
 */
export function behindTree({ path: inVolume, hostRoot = "" }: Root, pattern: string): string | undefined {
  const isAbsolute = pattern.startsWith("/");
  const tree = inVolume || (isAbsolute ? hostRoot.slice(1) : "");
  const path = isAbsolute ? pattern : `/${pattern}`;
  const at = tree === "" ? -1 : path.indexOf(`/${tree}/`);
  const rest = path.slice(at + tree.length + 1);
  // The tree's path counts as a prefix if it begins the pattern, or follows only literal directories in an absolute
  // pattern. It is not stripped if only wildcards would remain. In the tree `site`, for example, `site/*` more likely
  // means a subdirectory `site` than the whole tree.
  const isPath = at === 0 || (at > 0 && inVolume !== "" && isAbsolute && !/[*?[{(]/.test(path.slice(0, at)));
  return isPath && /[^/*]/.test(rest) ? rest : undefined;
}
