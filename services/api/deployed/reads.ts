/**
 * Reads through a *deployed path*: a path at or below a symlink `P` that points to a *release* directory
 * `P.releases/N`. Handlers do not follow symlinks, so a read of `P/a` fails at first. The wrappers here retry it as
 * `P.releases/N/a`, and rewrite the response so that it names `P/a`.
 */
import { isMessage } from "@bufbuild/protobuf";
import { FileInfoSchema, type Point } from "#gen/common_pb.js";
import { BackupVersionError, PathNotPlainError, SafeOperationError } from "../../errors/index.js";
import { isWithin } from "../../model/paths/path.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Several } from "../grpc/answer-stream.js";
import type { CallContext } from "../grpc/call.js";
import { inReleaseUnlessKnown, redirected, resolve } from "./resolution.js";
import { ignoreUnresolvable } from "./unresolvable.js";

interface Read {
  readonly path: string;
  readonly point?: Point | undefined;
  readonly revision?: bigint;
}
type Reader<Request, Answer> = (request: Request, context: CallContext) => Answer | Promise<Answer>;

/**
 * The error reasons that the symlink can cause, for reads of live files and of the past. Only these lead to a retry.
 * ARGUMENT_INVALID is included because a page token or snapshot for `P.releases/N` is invalid for the path `P`.
 */
const LIVE_REASONS = ["PATH_INVALID", "ARGUMENT_INVALID"];
const PAST_REASONS = [...LIVE_REASONS, "PATH_NOT_FOUND", "BACKUP_VERSION"];

/**
 * Replaces the prefix `from` by `to` in all paths of a response. Unless `keepsNumbers`, it zeroes revision numbers:
 * clients would apply them to the rewritten path, which has a different history.
 */
export function renamed<Answer>(answer: Answer, from: string, to: string, keepsNumbers = false): Answer {
  if (typeof answer !== "object" || answer === null || answer instanceof Uint8Array) return answer;
  if (Array.isArray(answer)) return answer.map((each) => renamed(each, from, to, keepsNumbers)) as Answer;
  const fields = Object.entries(answer).map(([name, value]) => {
    if (name === "labels") return [name, value];
    if (!keepsNumbers && name === "revision" && typeof value === "bigint") return [name, 0n];
    const isPath = (name === "path" || name === "directory") && typeof value === "string" && isWithin(value, from);
    return [name, isPath ? to + value.slice(from.length) : renamed(value, from, to, keepsNumbers)];
  });
  if (isMessage(answer, FileInfoSchema)) fields.push(["releasePath", answer.path]);
  return Object.fromEntries(fields);
}

/**
 * Rewrites the failed request `sent` to read from the release. Rethrows `error` if the request's path is not deployed.
 */
async function afterFailure<Request extends Read>(
  on: ApiDependencies,
  sent: Request,
  context: CallContext,
  error: unknown,
) {
  if (!sent.point && error instanceof BackupVersionError) {
    const { path } = await inReleaseUnlessKnown(on, sent, context);
    if (path !== sent.path) throw new PathNotPlainError({ path: sent.path, what: "symlink" }, `name ${path}`);
  }
  const reasons = sent.point ? PAST_REASONS : LIVE_REASONS;
  // Never redirect a read by revision number: each release numbers its revisions separately.
  if (!(error instanceof SafeOperationError && reasons.includes(error.reason)) || sent.revision) throw error;
  const found = await resolve(on, sent.path, sent.point, context).catch(ignoreUnresolvable);
  if (!found?.path) throw error;
  return redirected(sent, { path: found.path }, context);
}

/**
 * Wraps a unary read, and retries it in the release if it fails. Reads that succeed pay nothing for the symlink lookup.
 */
export const unaryRead =
  <Request extends Read, Answer>(
    on: ApiDependencies,
    read: (request: Request, context: CallContext) => Promise<Answer>,
  ) =>
  (sent: Request, context: CallContext): Promise<Answer> =>
    read(sent, context).catch(async (error: unknown) => {
      const request = await afterFailure(on, sent, context, error);
      return renamed(await read(request, context), request.path, sent.path);
    });

/** Like `unaryRead`, for a download. It is retried only if it fails before the first message. */
export function streamedRead<Request extends Read, Answer>(
  on: ApiDependencies,
  read: Reader<Request, Several<Answer>>,
) {
  async function* fromRelease(sent: Request, context: CallContext, error: unknown): AsyncGenerator<Answer> {
    const request = await afterFailure(on, sent, context, error);
    for await (const message of await read(request, context)) yield renamed<Answer>(message, request.path, sent.path);
  }
  async function* orFromRelease(
    messages: Several<Answer>,
    sent: Request,
    context: CallContext,
  ): AsyncGenerator<Answer> {
    let hasBegun = false;
    try {
      for await (const message of messages) {
        hasBegun = true;
        yield message;
      }
    } catch (error) {
      if (hasBegun) throw error;
      yield* fromRelease(sent, context, error);
    }
  }
  return async (sent: Request, context: CallContext): Promise<Several<Answer>> => {
    try {
      const messages = await read(sent, context);
      return Array.isArray(messages) ? messages : orFromRelease(messages, sent, context);
    } catch (error) {
      return fromRelease(sent, context, error);
    }
  };
}
