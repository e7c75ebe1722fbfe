/** Finds broken links in Markdown pages, and paths in comments that do not exist. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";

/** The anchors of a page's headings, as GitHub makes them. Repeated headings get "-1", "-2" and so on. */
function anchorsOf(text: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  const plain = text.replace(/^(```|~~~)[\s\S]*?^\1/gm, "");
  for (const [, heading = ""] of plain.matchAll(/^#{1,6} +(.+?) *#*$/gm)) {
    const words = heading.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1").toLowerCase();
    const anchor = words.replace(/[^\p{L}\p{N}\p{M}_ -]/gu, "").replaceAll(" ", "-");
    let name = anchor;
    for (let count = 1; anchors.has(name); count++) name = `${anchor}-${count}`;
    anchors.add(name);
  }
  for (const [, id = ""] of plain.matchAll(/<a (?:name|id)="([^"]+)"/g)) anchors.add(id);
  return anchors;
}

/** Files that an installation or a build creates. */
const MADE = /^(dist|node_modules|\.tools|data)\b/;
/** Paths of the repository in text and comments. */
const MENTION =
  /(?<![\w./-])(?:services|test|scripts|bench|demo|proto|docs|clients)\/[\w./-]*[\w-]\.(?:tsx?|mjs|sh|md|proto|py|go|rs|java|json|ya?ml)\b/g;

/** Returns one line per broken link or missing path. */
export function brokenLinks(root: string): string[] {
  const list = execFileSync("git", ["ls-files", "--cached", "--others", "--exclude-standard"], {
    cwd: root,
    encoding: "utf8",
  });
  const files = list.split("\n").filter((file) => existsSync(path.join(root, file)) && file !== "");
  const pages = new Map<string, string>();
  const read = (file: string): string => {
    const text = pages.get(file) ?? readFileSync(path.join(root, file), "utf8");
    pages.set(file, text);
    return text;
  };
  const broken: string[] = [];
  for (const file of files) {
    if (/^(third_party|services\/gen|CHANGELOG)|\/gen\//.test(file)) continue;
    if (file.endsWith(".md")) broken.push(...linksOf(root, file, read));
    if (/\.(ts|mjs|sh|md|json|proto)$|Makefile$/.test(file) && !file.endsWith("package-lock.json"))
      for (const [mention] of prose(file, read(file)).matchAll(MENTION))
        if (!existsSync(path.join(root, mention)) && !isBelow(root, file, mention))
          broken.push(`${file}: ${mention} does not exist`);
  }
  return broken;
}

/** Of code, only the comments, because a string may name a file that does not exist yet. */
const prose = (file: string, text: string): string =>
  /\.(md|json)$/.test(file) ? text : (text.match(/^\s*(?:\/\*\*|\*|\/\/|#).*$/gm) ?? []).join("\n");

/** A path may also be relative to one of the file's own folders, as in a client's README. */
const isBelow = (root: string, file: string, mention: string): boolean => {
  for (let at = path.dirname(file); at !== "."; at = path.dirname(at))
    if (existsSync(path.join(root, at, mention))) return true;
  return false;
};

function linksOf(root: string, file: string, read: (file: string) => string): string[] {
  const text = read(file);
  const plain = text.replace(/^(```|~~~)[\s\S]*?^\1/gm, "").replace(/`[^`\n]*`/g, "");
  const targets = [
    ...[...plain.matchAll(/\]\(([^()\s]+)(?:\s+"[^"]*")?\)/g)].map(([, target = ""]) => target),
    ...[...plain.matchAll(/^\[[^\]]+\]: *(\S+)/gm)].map(([, target = ""]) => target),
  ];
  return targets.flatMap((target) => {
    if (/^[a-z][a-z+.-]*:/.test(target)) return [];
    const [place = "", anchor] = target.split("#");
    const aim = place === "" ? file : path.normalize(path.join(path.dirname(file), decodeURI(place)));
    if (MADE.test(aim)) return [];
    if (!existsSync(path.join(root, aim))) return [`${file}: ${target} does not exist`];
    if (anchor === undefined || !aim.endsWith(".md") || anchorsOf(read(aim)).has(anchor)) return [];
    return [`${file}: ${aim} has no heading #${anchor}`];
  });
}
