/** Other programs, and the places where the service may keep what they have written. */
import fs from "node:fs";
import type { TestContext } from "node:test";
import type { Intent } from "../../services/model/operation-request.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { contentAt } from "../../services/model/record.js";
import { type Core, toRemove } from "../support/core.js";

export const toChmod = (path: string, mode: number): Intent => ({
  ...toRemove(path),
  ...{ kind: "ATTRIBUTES", source: { from: "base" }, mode, mtimeNs: "keep" },
});

export const toPatch = (path: string, text: string): Intent => ({
  ...toRemove(path),
  kind: "PATCH",
  source: { from: "patch", edits: [{ offset: 0, lengthBytes: 0, data: Buffer.from(text) }], sha256: undefined },
});

/** Each opens the file, which it creates if necessary, writes `mark` and closes it. */
export const PROGRAMS: Readonly<Record<string, (file: string, mark: string) => void>> = {
  appends: (file, mark) => fs.appendFileSync(file, mark),
  rewrites: (file, mark) => fs.writeFileSync(file, mark),
  "edits in place": (file, mark) => fs.writeFileSync(file, mark, { flag: fs.existsSync(file) ? "r+" : "w" }),
};

/** Saves as most editors do. */
export function saveByRename(file: string, text: string): void {
  fs.writeFileSync(`${file}.draft`, text);
  fs.renameSync(`${file}.draft`, file);
}

/** The contents of all revisions of `path`, newest first. */
export async function revisionsOf(core: Core, path: string): Promise<string[]> {
  const texts: string[] = [];
  for (let at = await core.revisions.head(path as FilePath); at; at = await core.heads.before(at.change)) {
    const { revision } = at.change;
    const change = (await core.heads.headAt(path as FilePath, at.record.operation, revision))?.change;
    for (const content of change ? [change.content, contentAt(change, revision - 1)] : [])
      if (content) texts.push(Buffer.concat(await Array.fromAsync(core.store.read(content))).toString());
  }
  return texts;
}

/** Returns a function that gives the contents of the files that incidents have named since its last call. */
export function watchKept(t: TestContext, root: string, core: Core): () => string[] {
  const reports = [core.journals, core.archive].map((each) => t.mock.method(each, "onDamage", () => undefined).mock);
  return () => {
    const messages = reports.flatMap(({ calls }) => calls.map((call) => String(call.arguments[0])));
    for (const each of reports) each.resetCalls();
    return messages
      .flatMap((message) => /kept in (\.safefile\/\S+)\.$/.exec(message)?.[1] ?? [])
      .flatMap((name) => textsAt(`${root}/${name}`));
  };
}

/** The content of a file, or of all files in a directory. */
export function textsAt(at: string): string[] {
  const stat = fs.statSync(at, { throwIfNoEntry: false });
  if (!stat?.isDirectory()) return stat ? [fs.readFileSync(at, "utf8")] : [];
  return fs.readdirSync(at).flatMap((name) => textsAt(`${at}/${name}`));
}
