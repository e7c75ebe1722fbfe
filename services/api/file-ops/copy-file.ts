import type { ApiDependencies } from "../dependencies.js";
import { canonicalPath, checkPosition, checkVolume, fromOptions, fromPrecondition } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { damageIn, withDamage } from "../recovery/alarm-damage.js";
import { checkTarget } from "./move-file.js";

export const copyFile =
  ({ mutations, copies, alarms, past }: ApiDependencies): Handler<"copyFile"> =>
  async (request, context) => {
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
    const result = await mutations.runAbout(
      target,
      { intents: [intent], asked },
      { ...options, precondition },
      context,
    );
    return { result: withDamage(result, damage) };
  };
