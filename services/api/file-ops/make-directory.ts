import { create } from "@bufbuild/protobuf";
import { MakeDirectoryResponseSchema } from "#gen/file_ops_service_pb.js";
import { AlreadyExistsError } from "../../errors/index.js";
import { canonicalPath } from "../grpc/canonical-path.js";
import { checkMode, checkVolume, fromOptions, refuseConditions } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import { plain } from "../mutations.js";
import type { FileOpsDependencies, FileOpsHandler } from "./dependencies.js";

/** Makes a directory. `allow_existing` is decided after the attempt, so that no rival can come in between. */
export const makeDirectory =
  ({ mutations }: FileOpsDependencies): FileOpsHandler<"makeDirectory"> =>
  async (request, context) => {
    checkVolume(request.volume, mutations.volumeName);
    const path = canonicalPath(request.path);
    const options = fromOptions(request.options, mutations.limits);
    if (options.precondition.ifRevision !== 0) refuseConditions(options.precondition, "options.precondition");
    const mode = checkMode(request.mode);
    const intent = { ...plain, path, kind: "MAKE_DIRECTORY" as const, mode, createOnly: true };
    try {
      const result = await mutations.runAbout(path, { intents: [intent] }, options, context);
      return create(MakeDirectoryResponseSchema, { result });
    } catch (error) {
      if (!(error instanceof AlreadyExistsError) || !request.allowExisting) throw error;
      const found = await mutations.files.peek(path);
      if (found?.type !== "directory") throw error;
      const { traceId } = context;
      const file = toFileInfo(mutations.volumeName, found);
      const requestId = context.facts.get("request_id") ?? options.requestId;
      return create(MakeDirectoryResponseSchema, {
        result: { file, requestId, traceId, validatedOnly: options.validateOnly },
      });
    }
  };
