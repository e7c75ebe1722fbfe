import { type FileInfo, FileType, type LeftOutEntry, SafefileError } from "@safefile/client";
import { eachParallel } from "@safefile/client/internal/sync/pool";
import { modeWithoutGroup } from "#services/model/attributes/acl-text.js";
import { CliError, EXIT } from "../failure.js";
import { type LeftOut, leftOutOf, relativeOfLeftOut } from "../left-out.js";
import type { View } from "../past/view.js";
import type { Arriving, Copy } from "./copy.js";
import { attributesOf, type Entry, mtimeNsOf, type Rights, rightsOf, type WithLocalPath } from "./entry.js";

type Listed = Entry & Pick<FileInfo, "revision" | "hardLinkId">;

/**
 * Lists the tree and downloads, one call per file, the files that `copy` does not have yet. Also reports the entries
 * that the service omits from the listing. It passes over the entries that `takes` refuses.
 */
export async function fromListing(
  view: View,
  copy: Copy,
  parallel: number,
  takes: (listed: Listed) => boolean = () => true,
): Promise<void> {
  const { report, options } = copy;
  const { from, isExcluded, signal } = options;
  const leftOut: LeftOut[] = [];
  const onLeftOut = (entry: LeftOutEntry): void => {
    if (!isExcluded(relativeOfLeftOut(entry, from), entry.type === FileType.DIRECTORY)) leftOut.push(leftOutOf(entry));
  };
  const files: WithLocalPath<Listed>[] = [];
  /**
   * Paths that are hard links to the same file have the same `hardLinkId`. This maps each id to a path that has been
   * copied already, to which the other paths can be linked.
   */
  const firstNames = new Map<string, string>();
  for await (const info of view.list(from, true, onLeftOut)) {
    if (info.path === from) throw new CliError(`${from} was no directory then; get it without -r.`, EXIT.usage);
    const listed = listedOf(info);
    if (copy.needs(listed) && !takes(listed)) continue;
    const isMade = listed.type === "directory" || (listed.type === "symlink" && options.links);
    const file = await copy.take(
      isMade && copy.needs(listed) ? { ...listed, ...(await rightsAt(view, info)) } : listed,
    );
    if (file) files.push(file);
    else if (info.hardLinkId && copy.has(info.path)) firstNames.set(info.hardLinkId, info.path);
  }
  for (const entry of leftOut) await report.leaveOut(entry, view.isPast && entry.type === "other");

  let bytesDone = report.bytesRead;
  const bytesTotal = files.reduce((sum, { sizeBytes }) => sum + sizeBytes, bytesDone);
  const show = (bytes: number) => {
    bytesDone += bytes;
    return report.progress.update({
      filesTotal: report.files.size,
      filesDone: report.filesDone,
      bytesTotal,
      bytesDone,
    });
  };
  const get = async (file: WithLocalPath<Listed>): Promise<void> => {
    if (signal.aborted) return;
    const first = firstNames.get(file.hardLinkId);
    if (first && (await copy.hardLink(file, first))) return await show(file.sizeBytes);
    if ((await read(view, copy, file, show)) && file.hardLinkId) firstNames.set(file.hardLinkId, file.path);
    await show(0);
  };
  // Of several hard links to one file, the first is downloaded. The others (`further`) are linked in a second pass,
  // when the first has its final name.
  const ids = new Set<string>();
  const further = new Set(files.filter(({ hardLinkId: id }) => id !== "" && (ids.has(id) || !ids.add(id))));
  await eachParallel(
    files.filter((file) => !further.has(file)),
    parallel,
    get,
  );
  await copy.settle();
  await eachParallel(further, parallel, get);
}

/**
 * Downloads one file. Returns whether other paths with the same `hardLinkId` may be linked to this copy. They may not
 * if the download failed, or if the file's `hardLinkId` has changed since the listing.
 */
async function read(view: View, copy: Copy, file: WithLocalPath<Listed>, onBytes: (bytes: number) => Promise<void>) {
  let arriving: Arriving | undefined;
  let isListed: boolean;
  try {
    arriving = copy.begin(file);
    const download = await view.download(file.path, file.revision);
    copy.report.losses.defaults = download.defaultOwnership;
    for await (const data of download) {
      arriving.staged.write(data);
      await onBytes(data.length);
    }
    arriving = { ...arriving, file: { ...file, ...attributesOf(download), sizeBytes: download.sizeBytes } };
    isListed = !download.file || download.file.hardLinkId === file.hardLinkId;
  } catch (error) {
    arriving?.staged.discard();
    await copy.fail(file, error);
    return false;
  }
  await copy.end(arriving);
  return isListed;
}

/**
 * Gets an entry's permissions by a stat, because a listing does not show whether the entry has an ACL. With an ACL, the
 * group bits of the mode are the ACL's mask, and may exceed what the group is allowed. So if the stat fails, the group
 * bits are dropped to be safe.
 */
async function rightsAt(view: View, info: FileInfo): Promise<Rights> {
  try {
    return rightsOf(await view.stat(info.path));
  } catch (error) {
    if (!(error instanceof SafefileError)) throw error;
    return rightsOf({ ...info, plainMode: modeWithoutGroup(info.mode) });
  }
}

function listedOf(info: FileInfo): Listed {
  const { path, revision, hardLinkId, unsteady, linkTarget: link } = info;
  const plain = info.type === FileType.DIRECTORY ? "directory" : info.type === FileType.FILE ? "file" : "other";
  const type = link.length > 0 ? "symlink" : plain;
  return {
    path,
    type,
    ...rightsOf(info),
    sizeBytes: Number(info.sizeBytes),
    mtimeNs: mtimeNsOf(info),
    link,
    unsteady,
    revision,
    hardLinkId,
  };
}
