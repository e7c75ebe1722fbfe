/**
 * Stages the parts of an operation. A part is the change of one path, and staging creates its new file or directory
 * under a temporary name.
 */
import { allOf, eachOf } from "../../model/async/each.js";
import { type Handle, type Inspected, type Name, succeeded, type Volume } from "../../volume/volume.js";
import { copyBytes } from "./copy-bytes.js";
import { LIKELY_MODE } from "./fast-path/enter.js";
import type { Prefill } from "./fast-path/jobs.js";
import { uploadName, writeLeaf } from "./names.js";
import type { Part } from "./part.js";

/** How many parts are staged concurrently. */
const PARALLEL = 16;

/**
 * Creates the name of each part, call by call. The open files go into `files` by index of the part, also when a later
 * call fails, so that the caller can close them.
 */
export function stageParts(
  volume: Volume,
  parts: readonly Part[],
  nameOf: (part: Part, index: number) => string,
  files: (Handle | undefined)[],
): Promise<void> {
  return eachOf(parts, PARALLEL, async (part, index) => {
    const leaf = volume.control(nameOf(part, index));
    if (part.makes !== "file") await volume.makeDirectory(leaf, part.mode);
    else if (part.uploadId) files[index] = await stageUpload(volume, part.uploadId, leaf);
    else files[index] = await volume.create(leaf, LIKELY_MODE);
    if (volume.kind === "network") files[index]?.makeRevocable?.();
  });
}

/**
 * Writes the predicted contents, and returns what was read back, by index of the part. An error is left to the stage
 * that needs the file, because the retry of a committed request must get its original outcome (I5).
 */
export const writePrefills = (
  files: readonly (Handle | undefined)[],
  prefills: readonly (Prefill | undefined)[],
): Promise<(Inspected | undefined)[]> =>
  allOf(prefills.map(async (each, at) => each && (await files[at]?.fill(each.bytes, each).catch(() => undefined))));

/** Removes the staged file at `index` from the staged directory `staged` and from `files`, and returns its name. */
export async function vacate(
  volume: Volume,
  staged: string,
  index: number,
  files: (Handle | undefined)[],
): Promise<Name> {
  const [file] = files.splice(index, 1, undefined);
  // Close before unlinking: NFS would keep an open file under a hidden name in the directory.
  await file?.[Symbol.asyncDispose]();
  const leaf = volume.control(`${staged}/${writeLeaf(index)}`);
  await succeeded(volume.unlink(leaf), ["ENOENT"]);
  return leaf;
}

/**
 * Removes the hard links to live files from the temporary directory of an aborted (fenced) operation. That directory
 * stays for a while, and its links would keep the space of deleted files in use.
 */
export async function unlinkLinks(
  volume: Volume,
  fenced: string,
  files: readonly (Handle | undefined)[],
): Promise<void> {
  const names = (await volume.list(volume.control(fenced))) ?? [];
  const links = names.filter(
    (name) => /^[hat]\d+$/.test(name) || (/^w\d+$/.test(name) && !files[Number(name.slice(1))]),
  );
  await eachOf(links, PARALLEL, (name) => succeeded(volume.unlink(volume.control(`${fenced}/${name}`)), ["ENOENT"]));
}

/**
 * Makes an upload again from its staged file, for the operation that repeats this one. It is a copy, because the staged
 * name has to stay as the proof of the abort, and a second link would pass for a commit.
 */
export async function unstageUpload(volume: Volume, uploadId: string, staged: Handle): Promise<void> {
  await using upload = await volume.create(volume.control(uploadName(uploadId)));
  await copyBytes(staged, (await staged.stat()).sizeBytes, upload);
}

async function stageUpload(volume: Volume, uploadId: string, leaf: Name): Promise<Handle> {
  const upload = volume.control(uploadName(uploadId));
  // Ignore EEXIST. Only this operation uses `leaf`, so the error means that a network file system retransmitted a call
  // that had already succeeded.
  await succeeded(volume.link(upload, leaf), ["EEXIST"]);
  // Unlink the upload's name now, so that the staged file has a link count of one. A create commits by hard-linking its
  // staged file, so other replicas would mistake a count of two for a commit.
  await volume.unlink(upload);
  return volume.openWrite(leaf);
}
