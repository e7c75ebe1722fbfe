import { AlreadyExistsError, BackupVersionError, PathNotFoundError, WasDirectoryError } from "../../errors/index.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import { releaseOf } from "../../model/paths/release.js";
import { RevisionLostError } from "../../read/query/lost.js";
import type { Revisions } from "../../read/query/revisions.js";
import { withRecordedParents } from "../../restore/recorded-parents.js";
import type { ApiDependencies } from "../dependencies.js";
import { fromEdit } from "../file-ops/edits.js";
import { checkPosition } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { damageIn, withDamage } from "./alarm-damage.js";
import { rollbackTo } from "./rollback-file.js";

/**
 * How many revisions are read at a time in the search for a deleted file's last content. It is nearly always in the
 * newest two.
 */
const PAGE = 2;

export const undeleteFile =
  ({ mutations, revisions, restores, alarms, past }: ApiDependencies): Handler<"undeleteFile"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const wanted = checkPosition(request.revision, "revision");
    mutations.enter();
    const named = wanted > 0 ? await revisions.find(path, wanted) : await newestWithContent(revisions, path);
    const damage = named && (await damageIn({ alarms, past }, path, named.revision));
    const sound = wanted === 0 ? damage?.sound : undefined;
    const info = sound ?? named;
    if (!info) {
      const found = await mutations.files.peek(path);
      if (found) throw new AlreadyExistsError({ path, found });
      const below = await restores.managed.page(path, path, 1).catch(() => []);
      const wasDirectory =
        below.some((each) => context.rights.mayRead(each)) ||
        (await revisions.head(path))?.change.kind.endsWith("_DIRECTORY");
      throw wasDirectory ? new WasDirectoryError({ path }) : new BackupVersionError({ path, revision: wanted });
    }
    const release = wanted === 0 && context.rights.mayRead(path) && releaseOf(path, info.content?.link);
    if (release && !(await mutations.files.peekAll([path, `${path}.releases/${release}` as FilePath])).some(Boolean))
      throw new PathNotFoundError(
        { path: `${path}.releases/${release}` },
        `the link alone would lead nowhere. Restore ${path}, which brings back both.`,
      );
    const { precondition } = options;
    const intents = [{ ...rollbackTo(path, info), createOnly: true, precondition }];
    // Identify the request by its arguments, and not by the revision that was found. A retry finds a different newest
    // revision, the one that the first call created, but must count as the same request (I5).
    const asked = ["undelete", path, wanted, precondition];
    const [done, closed] = await withRecordedParents(past, intents, (all) =>
      mutations.runAbout(path, { intents: all, asked }, options, context),
    );
    const result = { ...done, warnings: [...done.warnings, ...closed] };
    if (!sound || !damage) return { result: withDamage(result, damage) };
    const note = `Revision ${damage.revision} has the damage of the alarm ${damage.incident}, so this is revision ${sound.revision}, the last one before the damage.`;
    return { result: { ...result, warnings: [...result.warnings, note] } };
  };

async function newestWithContent(history: Revisions, path: FilePath): Promise<RevisionInfo | undefined> {
  if (!(await history.head(path))) return undefined;
  for (let before = 0; ; ) {
    const { revisions, more } = await history.page(path, before, PAGE);
    const found = revisions.find(({ content, kind }) => content || kind === "LOST");
    // If the latest content is lost, fail instead of silently restoring an older one.
    if (found?.kind === "LOST") throw new RevisionLostError(path, found.revision);
    if (found || !more) return found;
    before = revisions.at(-1)?.revision ?? 1;
  }
}
