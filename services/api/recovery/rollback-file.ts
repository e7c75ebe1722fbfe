import { SafeOperationError } from "../../errors/index.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { Intent } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { type DatabaseLog, logsAmong, logsOf } from "../../restore/database-logs.js";
import { withRecordedParents } from "../../restore/recorded-parents.js";
import type { ApiDependencies } from "../dependencies.js";
import { fromEdit } from "../file-ops/edits.js";
import { checkPosition, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { plain } from "../mutations.js";
import { damageIn, withDamage } from "./alarm-damage.js";

export const rollbackFile =
  ({ mutations, revisions, past, alarms }: ApiDependencies): Handler<"rollbackFile"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const revision = checkPosition(request.revision, "revision");
    if (revision === 0) refuse("revision", "must name the revision to go back to, from 1");
    mutations.enter();
    const found = await revisions.find(path, revision);
    const damage = await damageIn({ alarms, past }, path, revision);
    const intent = { ...rollbackTo(path, found), mtimeNs: request.keepTimes ? found.mtimeNs : undefined };
    const intents = [{ ...intent, precondition: options.precondition }];
    const [result, closed] = await withRecordedParents(past, intents, (all) =>
      mutations.runAbout(path, { intents: all }, options, context),
    );
    /** A log that the caller has brought back may fit this revision, so that one stays. */
    const remove = async ({ path: log, live, warning }: DatabaseLog): Promise<string> => {
      if (!live || result.replayed || result.validatedOnly) return warning;
      try {
        const kind = live.revision > 0 ? (await revisions.find(log, live.revision)).kind : undefined;
        if (kind === "ROLLBACK" || kind === "RESTORE") return warning;
        context.rights.demandTree("restore", log);
        const precondition = { etag: live.etag, ifRevision: undefined };
        const requestId = `${result.operationId}.${log.slice(path.length)}`;
        await mutations.run({ ...plain, path: log, kind: "DELETE" }, { ...options, precondition, requestId }, context);
        return `${log} was deleted, because SQLite would have applied it to the restored database. It stays in the history.`;
      } catch (error) {
        if (!(error instanceof SafeOperationError)) throw error;
        return warning;
      }
    };
    const warnings = [...(result.warnings ?? []), ...closed];
    const readable = logsOf(path).filter((log) => context.rights.mayRead(log));
    for (const log of await logsAmong(past.files, readable)) warnings.push(await remove(log));
    return { result: withDamage({ ...result, warnings }, damage) };
  };

/** The change that gives `path` the content of one of its revisions again. */
export function rollbackTo(path: FilePath, { content, revision }: RevisionInfo): Omit<Intent, "precondition"> {
  if (!content) refuse("revision", `${revision} has no content`, "content");
  const { sizeBytes, mode, link } = content;
  const source = { from: "revision" as const, path, revision, sizeBytes, find: async () => content };
  return { path, kind: "ROLLBACK", source, mode, isLink: link !== undefined };
}
