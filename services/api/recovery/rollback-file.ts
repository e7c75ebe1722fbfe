import type { ApiDependencies } from "../dependencies.js";
import { fromEdit } from "../file-ops/edits.js";
import { checkPosition, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";

export const rollbackFile =
  ({ mutations, revisions }: ApiDependencies): Handler<"rollbackFile"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const revision = checkPosition(request.revision, "revision");
    if (revision === 0) refuse("revision", "must name the revision to go back to, from 1");
    mutations.enter();
    const info = await revisions.find(path, revision);
    const content = info.content;
    if (!content) refuse("revision", `${revision} has no content`);
    const source = {
      from: "revision" as const,
      path,
      revision,
      sizeBytes: content.sizeBytes,
      find: async () => content,
    };
    const intent = { path, kind: "ROLLBACK" as const, source, mode: content.mode, isLink: content.link !== undefined };
    return { result: await mutations.run(intent, options, context) };
  };
