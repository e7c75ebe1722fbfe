import { problemOfTarget } from "../../model/link.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkUpdateTime, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { fromEdit } from "./edits.js";

/**
 * Creates or replaces a symbolic link. This handler checks only the syntax of the link's target. Whether the caller may
 * link to that target is checked later, in write/pipeline/link-rule.ts.
 */
export const makeLink =
  ({ mutations }: ApiDependencies): Handler<"makeLink"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const mtimeNs = checkUpdateTime(request.updateTime);
    const problem = problemOfTarget(request.target);
    if (problem) refuse("target", problem);
    const source = { from: "link" as const, target: new Uint8Array(request.target), sparesFile: !request.overwrite };
    const result = await mutations.run({ path, kind: "WRITE", source, mode: undefined, mtimeNs }, options, context);
    return { result };
  };
