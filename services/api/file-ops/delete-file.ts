import type { Lease } from "../../model/operation-request.js";
import { changeOfTree } from "../../trees/expansion.js";
import type { ApiDependencies } from "../dependencies.js";
import { refuse, refuseConditions } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { plain } from "../mutations.js";
import { fromEdit } from "./edits.js";

/** Handles DeleteFile. A recursive delete locks the directory's tree, and removes all its entries in one operation. */
export const deleteFile =
  ({ mutations, trees, outcomes }: Pick<ApiDependencies, "mutations" | "trees" | "outcomes">): Handler<"deleteFile"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const { precondition } = options;
    if (precondition.ifRevision === 0)
      refuse("options.precondition.if_revision", "must not be zero: what is not there cannot be deleted");
    const asked = request.recursive ? ["DELETE", path, precondition] : undefined;
    const isDirectory = async (): Promise<boolean> => (await mutations.files.peek(path))?.type === "directory";
    const removeAll = async (standing: Lease | undefined) => {
      const entries = (await isDirectory()) ? await trees.all(path) : [];
      // The directory is gone, perhaps because this call is a retry. Fall back to the single-path delete below, which
      // recognizes a repeated request id.
      if (entries !== "large" && entries.length === 0) return undefined;
      refuseConditions(precondition, "options.precondition");
      const change = changeOfTree({ action: "delete", path, precondition }, entries);
      return await mutations.finish({ ...change, asked, standing }, options, context);
    };
    const isTree = request.recursive && (await isDirectory());
    const removed = isTree
      ? await mutations.inTrees([path], options, context, removeAll, { action: "delete", path })
      : undefined;
    const intents = [{ ...plain, path, kind: "DELETE" as const, precondition }];
    const finished = removed ?? (await mutations.finish({ intents, asked }, options, context));
    const receipt = await outcomes.withChangesAt(finished.receipt, [path]);
    const result = await mutations.resultOf(path, { ...finished, receipt }, context);
    return { result };
  };
