/**
 * After a new disk, a missing mount or `rm -rf`, the directory of a volume looks like that of a new one. Only the mirror
 * can tell them apart.
 */
import type { Config } from "../config/config.js";
import { mirrorProblem } from "../config/mirror.js";
import { shellWord } from "../model/shell-word.js";
import { wasServed } from "../storage/protocol/format.js";
import { namesInTarget } from "../volume/fill/target.js";
import { hasControl } from "../volume/is-volume.js";
import { PosixVolume } from "../volume/posix.js";
import { CONTROL } from "../volume/root.js";
import { unless } from "../volume/volume.js";
import { lastArrivalIn } from "./past-bucket.js";
import { MirrorReader } from "./reader.js";
import { openMirrorStore } from "./stores/open-store.js";
import { type MirrorStore, MirrorStoreError, VersionsRefusedError } from "./stores/store.js";

/** `openRoot` refuses such a directory, and says why. */
const UNUSABLE = ["ENOENT", "ENOTDIR", "EACCES"];

export class NewVolumeRefusedError extends Error {}

/**
 * Call this before the directory is opened, which makes it a volume. A new one may begin only if its mirror answers and has
 * no state, or is not made yet. A volume that exists needs no answer. Changes nothing. Throws NewVolumeRefusedError, or
 * NamedFileError.
 */
export async function assertNotLost(config: Config): Promise<void> {
  if (config.mirrorUrl === undefined || !(await wouldBegin(config))) return;
  const store = (await openMirrorStore(config))!;
  const objection = await objectionOf(store, config).finally(() => store.close());
  // A replica that started at the same time may have made the volume, and shipped its first state.
  if (objection && (await wouldBegin(config))) throw new NewVolumeRefusedError(objection);
}

async function wouldBegin({ volumeRoot, volumeKind }: Config): Promise<boolean> {
  const has = await unless(UNUSABLE, hasControl(volumeRoot));
  if (!has) return has === false;
  const volume = await PosixVolume.open(volumeRoot, volumeKind, () => undefined);
  try {
    return !(await volume.isThere(volume.control("format"))) && !(await wasServed(volume));
  } finally {
    await volume.close();
  }
}

async function objectionOf(store: MirrorStore, config: Config): Promise<string | undefined> {
  const { volumeRoot } = config;
  try {
    // Names need no key, and a damaged state counts, too.
    const [newest] = await new MirrorReader(store, []).names();
    const deletedMs = newest ? undefined : await lastArrivalIn(store).catch(unlessRefused);
    // The server's times may be whole seconds.
    const asOf = deletedMs === undefined ? undefined : new Date(deletedMs + 1_000).toISOString();
    if (!newest && !asOf) return undefined;
    const what = newest
      ? `holds one, with a state of ${new Date(newest.timeMs).toISOString()}`
      : "has held one: its states are deleted, and the bucket has their versions";
    return (
      `${volumeRoot} holds no volume, but its mirror ${store.url} ${what}. ` +
      `Nothing was changed. If a mount is missing, mount it. ${await rebuildAdvice(config, asOf)} ` +
      "To start a new volume on purpose, set another mirrorUrl."
    );
  } catch (error) {
    if (!(error instanceof MirrorStoreError)) throw error;
    // If this fails, too, the first error tells more.
    if (await store.isNotMadeYet?.().catch(() => false)) return undefined;
    return (
      `${volumeRoot} holds no volume, and only its mirror can tell whether one was lost. ${error.message} ` +
      "Nothing was changed. Correct that, and start again. If you know that the volume is new, you can also start once without mirrorUrl."
    );
  }
}

/** The replicas do not need the right to list versions. */
function unlessRefused(error: unknown): undefined {
  if (!(error instanceof VersionsRefusedError)) throw error;
}

/** How to get back the volume of a directory that holds none. */
export async function rebuildAdvice(config: Config, asOf?: string): Promise<string> {
  const { volumeRoot, mirrorUrl } = config;
  // A URL with a problem may hold a secret.
  const from = mirrorUrl === undefined || mirrorProblem(config) ? "MIRROR_URL" : shellWord(mirrorUrl);
  const rebuild = (directory: string): string =>
    `\`safefile-server rebuild ${directory} --from ${from}${asOf ? ` --as-of ${asOf}` : ""}\``;
  const names = (await unless(UNUSABLE, namesInTarget(volumeRoot))) ?? [];
  if (names.every((name) => name === CONTROL)) return `If the volume is lost, run ${rebuild(shellWord(volumeRoot))}.`;
  return `If only its ${CONTROL} is lost, run ${rebuild("NEW_DIRECTORY")}, and move the ${CONTROL} from there into ${volumeRoot}: the files stay as they are.`;
}
