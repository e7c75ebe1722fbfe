import { AlreadyExistsError } from "../../errors/index.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkMode, refuseConditions } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";
import { plain } from "../mutations.js";
import { fromEdit } from "./edits.js";

/** Creates a directory. `allow_existing` is checked after the attempt, which avoids a check-then-create race. */
export const makeDirectory =
  ({ mutations }: ApiDependencies): Handler<"makeDirectory"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    if (options.precondition.ifRevision !== 0) refuseConditions(options.precondition, "options.precondition");
    const mode = checkMode(request.mode);
    const intent = { ...plain, path, kind: "MAKE_DIRECTORY" as const, mode, sticky: request.sticky, createOnly: true };
    try {
      const result = await mutations.runAbout(path, { intents: [intent] }, options, context);
      return { result };
    } catch (error) {
      if (!(error instanceof AlreadyExistsError) || !request.allowExisting) throw error;
      const found = await mutations.files.peek(path);
      if (found?.type !== "directory") throw error;
      context.audit?.changesNothing();
      const { traceId } = context;
      const file = toFileInfo(mutations.volumeName, found);
      const requestId = context.facts.get("request_id") ?? options.requestId;
      return {
        result: { file, requestId, traceId, validatedOnly: options.validateOnly },
      };
    }
  };
