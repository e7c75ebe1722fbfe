import { comparable } from "../../model/paths/spelling.js";
import { parseExclude } from "../../model/patterns/exclude.js";
import { Gitignore } from "../../model/patterns/gitignore.js";

// Many callers build a matcher for each path, and the restore points of a schedule all have the same lines. They share
// one parsed form. It is held weakly, so it needs no limit: the next full garbage collection after its last use frees it.
const parsed = new Map<string, WeakRef<Gitignore>>();
const collected = new FinalizationRegistry<string>((body) => {
  if (!parsed.get(body)?.deref()) parsed.delete(body);
});

/** The parsed lines of an exclude entry without its `in:` prefix. Undefined if the entry is a glob. */
export function gitignoreIn(body: string): Gitignore | undefined {
  const known = parsed.get(body)?.deref();
  if (known) return known;
  const { isGitignore, text } = parseExclude(body);
  if (!isGitignore) return undefined;
  const lines = new Gitignore(comparable(text.normalize("NFC")));
  parsed.set(body, new WeakRef(lines));
  collected.register(lines, body);
  return lines;
}
