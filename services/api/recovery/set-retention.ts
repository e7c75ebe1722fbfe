import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory } from "../grpc/canonical-path.js";
import { checkVolume, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { changedPolicies, fromPolicies, refuseGlob, toPolicies } from "./retention-policies.js";

export const setRetention =
  ({ volumeName, history, restores }: ApiDependencies): Handler<"setRetention"> =>
  async (request) => {
    checkVolume(request.volume, volumeName);
    const added = fromPolicies(request.policies);
    const removed = request.removePaths.map((path, at): string => canonicalDirectory(path, `remove_paths[${at}]`));
    if (added.length + removed.length === 0) refuse("policies", "or remove_paths must be given");
    const paths = new Set(added.map(({ path }) => path));
    if (removed.some((path) => paths.has(path))) refuse("remove_paths", "must not name a path of policies");
    const present = new Set((await history.policies()).map(({ path }) => path));
    for (const [at, { path }] of added.entries()) await refuseGlob(path, `policies[${at}].path`, restores);
    for (const [at, path] of removed.entries())
      if (!present.has(path)) await refuseGlob(path, `remove_paths[${at}]`, restores);
    return { policies: toPolicies(await history.setPolicies((now) => changedPolicies(now, added, removed))) };
  };
