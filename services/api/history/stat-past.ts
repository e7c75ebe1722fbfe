import type { Point } from "#gen/common_pb.js";
import { shownAttributesOf } from "../../model/attributes/file-metadata.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Reader } from "../../past/dependencies.js";
import { NothingThenError, UnknownThenError } from "../../past/errors.js";
import { leftOutIn, noteOn, uncapturedAt } from "../../past/lacking.js";
import { PastListing } from "../../past/past-listing.js";
import { readerWalk } from "../../past/reader-walk.js";
import { sideOf } from "../../past/side.js";
import { isEntry, type PastEntry } from "../../past/state.js";
import { RevisionLostError } from "../../read/query/lost.js";
import { RevisionRemovedError } from "../../read/query/removed.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkVolume, refuse } from "../grpc/fields.js";
import { readPoint } from "../grpc/point.js";
import type { Rights } from "../grpc/rights.js";
import type { Handler } from "../grpc/services.js";
import { sentenceOf, toListedEntry } from "./messages.js";

type Context = Reader & { readonly rights: Rights };

export const statPast =
  (dependencies: ApiDependencies): Handler<"statPast"> =>
  async (request, context) => {
    const { volumeName, past } = dependencies;
    checkVolume(request.volume, volumeName);
    const entry = await entryAt(dependencies, canonicalDirectory(request.path), request.point, context);
    const file = toListedEntry(volumeName, entry);
    const shown = entry.file.type === "file" ? shownAttributesOf(await sideOf(past, entry)) : entry.file;
    file.xattrs = shown.xattrs ?? {};
    if (shown.plainMode !== undefined) file.plainMode = shown.plainMode;
    if (shown.selinuxType) file.selinuxType = shown.selinuxType;
    return { file, note: entry.note ?? "", pointNote: entry.pointNote };
  };

export async function requiredPoint(
  on: ApiDependencies,
  path: FilePath | "",
  point: Pick<Point, "kind"> | undefined,
  rights: Rights,
) {
  return (await readPoint(point, "point", path, rights, on)) ?? refuse("point", "must be set");
}

/** The entry at `path` at a point in history. Throws if there was none, or if its state is unknown. */
export async function entryAt(
  on: ApiDependencies,
  path: FilePath | "",
  wanted: Pick<Point, "kind"> | undefined,
  context: Context,
): Promise<PastEntry & { readonly pointNote: string }> {
  const point = await requiredPoint(on, path, wanted, context.rights);
  const walk = readerWalk(on.past, path, [point], context);
  const state = await new PastListing(on.past, walk, point, context, 0).stateOf(await walk.nodeAt(path));
  const doubt = (await leftOutIn(path, point)).includes(path) ? uncapturedAt(point) : undefined;
  const pointNote = noteOn(point, { tree: path, mayRead: (each) => context.rights.mayRead(each) });
  if (!state) throw doubt ? new UnknownThenError(path, doubt) : new NothingThenError(path, pointNote);
  if (isEntry(state)) return { ...state, note: state.note ?? (doubt && sentenceOf(doubt)), pointNote };
  const { error, why } = state;
  throw error instanceof RevisionRemovedError || error instanceof RevisionLostError
    ? error
    : new UnknownThenError(path, why);
}
