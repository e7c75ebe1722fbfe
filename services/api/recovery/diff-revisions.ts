import { PathNotFoundError } from "../../errors/index.js";
import { sameBytes } from "../../model/content.js";
import type { RevisionInfo } from "../../model/file-info.js";
import { sameTarget } from "../../model/link.js";
import type { FilePath } from "../../model/paths/path.js";
import { spelled } from "../../model/paths/spelling.js";
import { Diffs, SIDE_BYTES_MAX } from "../../read/diff/diffs.js";
import { digestOf, readHandle } from "../../storage/objects/store.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalPath, checkPosition, checkVolume, refuse } from "../grpc/fields.js";
import { toRevision } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";
import { markPinned } from "./pins.js";

const CONTEXT_LINES = 3;
const CONTEXT_LINES_MAX = 100;

export const checkContextLines = (lines = CONTEXT_LINES): number =>
  lines < 0 ? refuse("context_lines", "must not be negative") : Math.min(lines, CONTEXT_LINES_MAX);

/** One side of a comparison. */
interface Side {
  readonly revision?: RevisionInfo | undefined;
  readonly link?: Uint8Array | undefined;
  /** The content of this side. Undefined if the side is not a regular file. */
  readonly file?: {
    readonly sizeBytes: number;
    sha256(): Promise<Uint8Array>;
    chunks(): AsyncIterable<Uint8Array>;
  };
}

export function diffRevisions(dependencies: ApiDependencies): Handler<"diffRevisions"> {
  const { mutations, revisions } = dependencies;
  const diffs = new Diffs("refuse");
  return async (request, { caller, rights, signal }) => {
    checkVolume(request.volume, mutations.volumeName);
    const path = canonicalPath(request.path);
    const baseWanted = checkPosition(request.baseRevision, "base_revision");
    const targetWanted = checkPosition(request.targetRevision, "target_revision");
    const contextLines = checkContextLines(request.contextLines);
    const basePath = request.basePath ? canonicalPath(request.basePath, "base_path") : path;
    if (request.basePath && baseWanted === 0) refuse("base_path", "needs base_revision");

    await using held = new AsyncDisposableStack();
    const baseNumber = baseWanted || (await revisions.find(path, targetWanted)).revision - 1;
    const base = baseNumber > 0 ? await stored(dependencies, basePath, baseNumber) : {};
    const target = await (targetWanted > 0 ? stored(dependencies, path, targetWanted) : live(dependencies, path, held));
    const shown = ({ revision }: Side) => revision && toRevision(mutations.volumeName, revision);
    const sides = { base: shown(base), target: shown(target) };
    await markPinned(dependencies.history, [sides.base, sides.target]);
    if (base.link || target.link) return { ...sides, ...linkDifference(base, target) };
    if (await areIdentical(base, target)) return { ...sides, identical: true };

    const baseBytes = base.file?.sizeBytes ?? 0;
    const targetBytes = target.file?.sizeBytes ?? 0;
    if (Math.max(baseBytes, targetBytes) > SIDE_BYTES_MAX)
      return {
        ...sides,
        binary: true,
        note: `A side has over ${SIDE_BYTES_MAX >> 20} MiB, too much to compare by line.`,
      };
    const read = async () => ({ path, contextLines, base: await bytesOf(base), target: await bytesOf(target) });
    const { binary, diff, truncated, note } = await diffs.compare(
      baseBytes + targetBytes,
      read,
      rights.permit(caller),
      signal,
    );
    return { ...sides, binary, diff, truncated, note };
  };
}

async function stored({ revisions, reading }: ApiDependencies, path: FilePath, number: number): Promise<Side> {
  const revision = await revisions.find(path, number);
  const { content } = revision;
  if (!content || content.link) return { revision, link: content?.link };
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for await (const { part } of reading.revision({ path, offset: 0, limit: 0 }, number))
      if (part.case === "chunk") yield part.value.data;
  }
  return { revision, file: { sizeBytes: content.sizeBytes, sha256: async () => content.sha256, chunks } };
}

async function live(dependencies: ApiDependencies, path: FilePath, held: AsyncDisposableStack): Promise<Side> {
  const found = await dependencies.mutations.files.peek(path);
  if (found?.link) return found.revision > 0 ? await stored(dependencies, path, found.revision) : { link: found.link };
  const opened = await dependencies.mutations.files.open(path).catch((error: unknown) => {
    if (!(error instanceof PathNotFoundError)) throw error;
  });
  if (!opened) {
    const newest = await dependencies.revisions.find(path, 0);
    return newest.content ? {} : { revision: newest };
  }
  const handle = held.use(opened.handle);
  const { revision, sizeBytes } = opened.info;
  if (revision > 0) return await stored(dependencies, path, revision);
  return {
    file: { sizeBytes, sha256: () => digestOf(handle, sizeBytes), chunks: () => readHandle(handle, 0, sizeBytes) },
  };
}

/** Compares sides of which at least one is a symlink. A link's target is never diffed as if it were file content. */
function linkDifference(base: Side, target: Side) {
  if (sameTarget(base.link, target.link)) return { identical: true };
  const shown = ({ link, file }: Side) => (link ? `a link to "${spelled(link)}"` : file ? "a file" : "nothing");
  return { binary: true, note: `The older side is ${shown(base)}, the newer side is ${shown(target)}.` };
}

async function areIdentical({ file: base }: Side, { file: target }: Side): Promise<boolean> {
  if (!base || !target) return base === target;
  return base.sizeBytes === target.sizeBytes && sameBytes(await base.sha256(), await target.sha256());
}

async function bytesOf({ file }: Side): Promise<Uint8Array | undefined> {
  if (!file) return undefined;
  const bytes = new Uint8Array(file.sizeBytes);
  let end = 0;
  for await (const chunk of file.chunks()) {
    bytes.set(chunk, end);
    end += chunk.length;
  }
  // Another program may have shortened a live file meanwhile.
  return bytes.subarray(0, end);
}
