/**
 * The marker file `volume` in a history root (a separate directory for the history). It names the volume that owns the
 * history, and distinguishes the root from an empty mount point.
 */
import { ulid } from "ulid";
import { z } from "zod";
import { linkOnce, renameOnce } from "../../volume/network/repeats.js";
import { HistoryRootError, type Roots, succeeded } from "../../volume/volume.js";

export const HISTORY_MARK = "volume";

const VolumeId = z.string().regex(/^[0-9A-HJKMNP-TV-Z]{26}$/);
const HistoryMark = z.object({
  volumeId: VolumeId,
  /**
   * The previous id, set while a copied volume is getting a new id. The volume's `format` file may hold either id then.
   */
  formerId: VolumeId.optional(),
});
export type HistoryMark = z.infer<typeof HistoryMark>;

export const isMarkOf = (mark: HistoryMark | undefined, volumeId: string): boolean =>
  mark?.volumeId === volumeId || mark?.formerId === volumeId;

/** Reads the marker file. Undefined if it is missing or damaged. */
export async function readHistoryMark({ history }: Pick<Roots, "history">): Promise<HistoryMark | undefined> {
  const text = await history.readSmall(history.control(HISTORY_MARK));
  try {
    return HistoryMark.parse(JSON.parse(text ?? ""));
  } catch {
    return undefined;
  }
}

/**
 * Durably creates the marker unless it exists. Returns the volume id in the marker, which differs from `volumeId` if
 * another process created it first.
 */
export async function createHistoryMark(roots: Roots, volumeId: string): Promise<string> {
  await writeMark(roots, { volumeId }, async (...names) => {
    if (await succeeded(succeeded(linkOnce(...names), ["EEXIST"]), ["ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EPERM"]))
      return;
    throw new HistoryRootError(`The file system of ${roots.historyPath} has no hard links. Choose another one.`);
  });
  const mark = await readHistoryMark(roots);
  if (!mark) throw new HistoryRootError(`${roots.historyPath}/${HISTORY_MARK} is damaged. Choose an empty directory.`);
  return mark.volumeId;
}

export const replaceHistoryMark = (roots: Roots, mark: HistoryMark): Promise<void> =>
  writeMark(roots, mark, renameOnce);

async function writeMark({ history }: Roots, mark: HistoryMark, name: typeof renameOnce): Promise<void> {
  await succeeded(history.makeDirectory(history.control("fenced")), ["EEXIST"]);
  const draft = history.control(`fenced/${ulid()}.${HISTORY_MARK}`);
  try {
    await history.createWith(draft, `${JSON.stringify(mark)}\n`, true);
    await name(history, draft, history.control(HISTORY_MARK));
  } finally {
    await history.unlink(draft).catch(() => undefined);
  }
  await history.syncDirectory(history.control("."));
}
