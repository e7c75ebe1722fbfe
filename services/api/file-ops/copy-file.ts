import { asHint } from "../../model/async/hint.js";
import type { FilePath } from "../../model/paths/path.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalPath, checkPosition, checkVolume, fromOptions, fromPrecondition } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { damageIn, withDamage } from "../recovery/alarm-damage.js";
import { checkTarget } from "./move-file.js";

/** From this size on, storing a content again costs more than the manifest updates and flushes of a large transaction. */
const REFERENCED_BYTES_MIN = 32 * 1024 * 1024;
/** How long a copy waits for the compaction of its source. The space that it saves is not worth a longer wait. */
const COMPACTION_WAIT_MS_MAX = 1_000;

/**
 * Whether the copy should be a large transaction. An ordinary copy of a patched file stores all its bytes, because
 * retention cannot see what a journal refers to. A large transaction writes a pack, which may refer to the source. For a
 * hot target it would have to wait for every replica.
 */
async function isReferenced(
  on: ApiDependencies,
  source: FilePath,
  revision: number,
  target: FilePath,
  signal: AbortSignal,
) {
  const number = revision || (await on.mutations.files.peek(source))?.revision;
  const content = number && (await on.revisions.find(source, number)).content;
  if (!content || content.sizeBytes < REFERENCED_BYTES_MIN) return false;
  if ((await on.store.hasFile(content)) || !(await on.large.areCold([target]))) return false;
  return await on.large.compactFor([source], signal, COMPACTION_WAIT_MS_MAX);
}

export const copyFile =
  (dependencies: ApiDependencies): Handler<"copyFile"> =>
  async (request, context) => {
    const { mutations, copies, alarms, past } = dependencies;
    checkVolume(request.volume, mutations.volumeName);
    const source = canonicalPath(request.path);
    const target = checkTarget(source, request.targetPath);
    const { precondition, ...options } = fromOptions(request.options, mutations.limits);
    const targetPrecondition = fromPrecondition(request.targetPrecondition, "target_precondition");
    const revision = checkPosition(request.revision, "revision");
    const copy = copies.of(source, revision, precondition);
    const intent = {
      path: target,
      kind: "COPY" as const,
      source: copy,
      mode: undefined,
      createOnly: !request.overwrite,
      precondition: targetPrecondition,
    };
    const asked = ["COPY", source, target, revision, precondition, targetPrecondition, request.overwrite];
    const damage = revision > 0 ? await damageIn({ alarms, past }, source, revision) : undefined;
    const isLarge =
      !options.validateOnly && (await asHint(isReferenced(dependencies, source, revision, target, context.signal)));
    const change = isLarge
      ? { intents: [], large: { intents: [{ ...intent, deltaBasePath: source }] }, asked }
      : { intents: [intent], asked };
    const finished = await mutations.finish(change, { ...options, precondition }, context);
    const receipt = await dependencies.outcomes.withChangesAt(finished.receipt, [target]);
    const result = await mutations.resultOf(target, { ...finished, receipt }, context);
    return { result: withDamage(result, damage) };
  };
