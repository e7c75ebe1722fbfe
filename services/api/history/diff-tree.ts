import { create } from "@bufbuild/protobuf";
import { type DiffEntry, DiffEntrySchema, DiffKind } from "#gen/history_service_pb.js";
import { DiffScope } from "../../past/diff-scope.js";
import { noteOn } from "../../past/lacking.js";
import { Patch } from "../../past/patch.js";
import type { PastEntry } from "../../past/state.js";
import { TreeDiff, type TreeDifference } from "../../past/tree-diff.js";
import { differencesBetween } from "../../past/two-trees.js";
import type { ApiDependencies } from "../dependencies.js";
import { comparedTrees } from "../deployed/diff.js";
import { renamed } from "../deployed/reads.js";
import { canonicalDirectory, checkGlobs, checkVolume, readExcludes, refuse } from "../grpc/fields.js";
import { readPoint } from "../grpc/point.js";
import type { Handler } from "../grpc/services.js";
import { checkContextLines } from "../recovery/diff-revisions.js";
import { sentenceOf, toListedEntry } from "./messages.js";

/**
 * A response message is sent once this many bytes of patch text have accumulated. The text arrives in pieces of up to a
 * megabyte, so a message can be up to a megabyte larger.
 */
const DATA_BYTES = 256 * 1024;

export const diffTree = (dependencies: ApiDependencies): Handler<"diffTree"> =>
  async function* (request, context) {
    const { volumeName, past } = dependencies;
    checkVolume(request.volume, volumeName);
    const path = canonicalDirectory(request.path);
    const contextLines = checkContextLines(request.contextLines);
    const include = await checkGlobs(request.include, "include");
    const asked = { path, include, exclude: await readExcludes(request.exclude) };
    const trees = await comparedTrees(dependencies, request, context);
    const base = await readPoint(request.base, "base", trees.base, context.rights, dependencies);
    const target = await readPoint(request.target, "target", trees.target, context.rights, dependencies);
    if (!base && !target) refuse("base", "must be set, unless target is");
    const permit = context.rights.permit(context.caller);
    const patch = request.patch ? new Patch(past, path, contextLines, permit, context.signal) : undefined;

    const entries: DiffEntry[] = [];
    const pieces: Uint8Array[] = [];
    const mayRead = (each: string) => context.rights.mayRead(each);
    const notes = [noteOn(base, { tree: trees.base, mayRead }), noteOn(target, { tree: trees.target, mayRead })];
    const pointNotes = [...new Set(notes), trees.note].filter(Boolean);
    let dataBytes = 0;
    const taken = () => {
      dataBytes = 0;
      return { entries: entries.splice(0), data: Buffer.concat(pieces.splice(0)), pointNotes: pointNotes.splice(0) };
    };
    const isOneTree = trees.base === trees.target;
    const differences = isOneTree
      ? new TreeDiff(past, trees.base, [base, target], context, new DiffScope(asked, trees.base)).differences()
      : differencesBetween(
          past,
          asked,
          [
            { tree: trees.base, point: base },
            { tree: trees.target, point: target },
          ],
          context,
        );
    for await (const batch of differences) {
      for (const found of batch) {
        const difference = isOneTree ? { ...found, path: path + found.path.slice(trees.base.length) } : found;
        const lines = difference.kind === "UNKNOWN" ? undefined : await patch?.of(difference);
        const isLacking = lines !== undefined && "why" in lines;
        entries.push(toDiffEntry(volumeName, isLacking ? { ...difference, why: lines.why } : difference));
        for await (const piece of lines && !isLacking ? lines : []) {
          pieces.push(piece);
          dataBytes += piece.length;
          if (dataBytes >= DATA_BYTES) yield taken();
        }
      }
      if (entries.length + pieces.length + pointNotes.length > 0) yield taken();
    }
  };

function toSide(volume: string, entry: PastEntry, path: string) {
  const file = toListedEntry(volume, entry);
  return entry.path === path ? file : renamed(file, entry.path, path);
}

const toDiffEntry = (volume: string, { path, kind, base, target, why }: TreeDifference): DiffEntry =>
  create(DiffEntrySchema, {
    path,
    kind: DiffKind[kind],
    base: base && toSide(volume, base, path),
    target: target && toSide(volume, target, path),
    problem: why === undefined ? "" : sentenceOf(why),
    note: base?.note ?? target?.note ?? "",
  });
