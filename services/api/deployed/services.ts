/**
 * Makes the handlers treat a deployed path as their rows say (`DeployedUse` in access/rpcs/row.ts). Without that, a
 * handler follows no link.
 */
import type { RPC_TABLE, RpcName } from "../../access/rpc-table.js";
import { BackupVersionError, PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { shownOf } from "../../model/paths/release.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import type { Handler, Services } from "../grpc/services.js";
import { listingDeleted, undeleting } from "./deleted.js";
import { namingReleases } from "./history.js";
import { renamed, streamedRead, unaryRead } from "./reads.js";
import { inReleaseUnlessKnown, inServedRelease, redirected, resolve } from "./resolution.js";
import { ignoreUnresolvable } from "./unresolvable.js";

/** The RPCs whose rows promise more than a handler does that knows nothing of releases. */
type Resolving = {
  [Rpc in RpcName]: (typeof RPC_TABLE)[Rpc]["deployed"] extends "link" | "name" | "none" ? never : Uncapitalize<Rpc>;
}[RpcName];
type Wrapper<Rpc extends string> = (on: ApiDependencies, handler: Handler<Rpc>) => Handler<Rpc>;
type At = { readonly path: string };

const through =
  (redirect: typeof inServedRelease) =>
  <Request extends At, Answer>(on: ApiDependencies, handler: (request: Request, context: CallContext) => Answer) =>
  async (sent: Request, context: CallContext): Promise<Awaited<Answer>> =>
    await handler(await redirect(on, sent, context), context);
const onRelease = through(inServedRelease);

/** Retries a call about revisions in the served release. The answer names that release, whose numbers it has. */
const ofRevisions =
  <Request extends At, Answer>(
    on: ApiDependencies,
    handler: (request: Request, context: CallContext) => Promise<Answer>,
  ) =>
  (sent: Request, context: CallContext): Promise<Answer> =>
    handler(sent, context).catch(async (error: unknown) => {
      const isMissed = [BackupVersionError, PathNotFoundError, PathNotPlainError].some((each) => error instanceof each);
      const request = isMissed ? await inReleaseUnlessKnown(on, sent, context) : sent;
      if (request === sent) throw error;
      return await handler(request, context);
    });

const WRAPPERS: { readonly [Rpc in Resolving | "readRevision"]: Wrapper<Rpc> | "in its handler" } = {
  statFile: unaryRead,
  listFiles: unaryRead,
  readFile: streamedRead,
  statPast: unaryRead,
  readPast: streamedRead,
  // It is never redirected, but its refusal names the release.
  readRevision: streamedRead,
  listPast: (on, list) => async (sent, context) => {
    // If the symlink's past target is not known, list the original path. That listing reports any missing history.
    const { path } = (await resolve(on, sent.path, sent.point, context).catch(ignoreUnresolvable)) ?? {};
    if (!path) return await list(sent, context);
    return renamed(await list(redirected(sent, { path }, context), context), path, sent.path);
  },
  listDeleted: listingDeleted,
  undeleteFile: undeleting,
  rollbackFile: through(inReleaseUnlessKnown),
  listRevisions: (on, list) => (sent, context) =>
    (sent.tree ? onRelease(on, list) : ofRevisions(on, list))(sent, context),
  getRevision: ofRevisions,
  diffRevisions: ofRevisions,
  pinRevision: ofRevisions,
  getUsage: onRelease,
  getStatus: onRelease,
  checkExcludes: onRelease,
  createSnapshot: (on, create) => async (sent, context) => {
    // If this call is a retry, reuse the path of the snapshot that the first attempt made. A deploy may have switched
    // the symlink since, and with another release's path the call would not be recognized as a retry.
    const named = sent.requestId === "" ? undefined : await (await on.history.catalog()).named(sent.name);
    const path = named?.requestId === sent.requestId ? named.path : undefined;
    if (path === sent.path) return await create(sent, context);
    if (!path || shownOf(path)?.path !== sent.path) return await onRelease(on, create)(sent, context);
    return await create(redirected(sent, { path }, context), context);
  },
  purgeRevisions: namingReleases,
  readFiles: "in its handler",
  watchFiles: "in its handler",
  diffTree: "in its handler",
  listOperations: "in its handler",
  exportTree: "in its handler",
  startRestore: "in its handler",
  verifyStore: "in its handler",
  applyRetention: "in its handler",
  setRetention: "in its handler",
  startCapture: "in its handler",
  setCaptureSchedule: "in its handler",
  listCaptureSchedules: "in its handler",
  listSnapshots: "in its handler",
};

export function withDeployedPaths(on: ApiDependencies, services: Services): Services {
  const wrapped = ([rpc, handler]: [string, unknown]) => {
    const wrap = WRAPPERS[rpc as Resolving];
    return [rpc, typeof wrap === "function" ? wrap(on, handler as never) : handler];
  };
  return Object.fromEntries(
    Object.entries(services).map(([key, handlers]) => [key, Object.fromEntries(Object.entries(handlers).map(wrapped))]),
  ) as Services;
}
