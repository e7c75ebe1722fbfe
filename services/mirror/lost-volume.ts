/**
 * After a new disk, a missing mount or `rm -rf`, the directory of a volume looks like that of a new one. Only the
 * mirror can tell them apart.
 */
import type { Config } from "../config/config.js";
import { rebuildCommand } from "../config/rebuild-command.js";
import { assertNewTreeMayBegin } from "../history/pairing.js";
import { shellWord } from "../model/shell-word.js";
import { wasServed } from "../storage/protocol/format.js";
import { openRoots } from "../volume/history-directory.js";
import { hasControl } from "../volume/is-volume.js";
import { CONTROL } from "../volume/root.js";
import { unless, type Volume } from "../volume/volume.js";
import { DamagedStore } from "./damaged-store.js";
import { lastArrivalIn } from "./past-bucket.js";
import { MirrorReader } from "./reader.js";
import { openMirrorStore } from "./stores/open-store.js";
import { type MirrorStore, MirrorStoreError, VersionsRefusedError } from "./stores/store.js";

/** These errors are ignored here: `openRoot` refuses such a directory later, and says why. */
const UNUSABLE = ["ENOENT", "ENOTDIR", "EACCES"];

const OUTDATED = "outdated";

type Loss = "absent" | "wiped" | "outdated";

export class NewVolumeRefusedError extends Error {}

/**
 * Call this before opening the directory, since that initializes a volume there. A new volume is allowed only if its
 * mirror is reachable and empty, or has not been created yet. An existing volume may start with an unreachable mirror,
 * but is refused if its store is wiped or outdated and the mirror has data. Changes nothing. Throws
 * NewVolumeRefusedError or NamedFileError.
 */
export async function assertNotLost(config: Config): Promise<void> {
  await assertNewTreeMayBegin(config);
  const found = config.mirrorUrl === undefined ? undefined : await lossIn(config);
  if (!found) return;
  const store = (await openMirrorStore(config))!;
  const refusal = await refusalOf(store, config, found).finally(() => store.close());
  // A replica that started at the same time may have made the volume, and shipped its first state.
  if (refusal && (await lossIn(config))) throw new NewVolumeRefusedError(refusal);
}

/** Marks a store that was replaced by an older copy while a replica was running, so that replicas refuse it. */
export async function markOutdated(volume: Volume): Promise<void> {
  await volume.createWith(
    volume.control(OUTDATED),
    "An older copy has replaced this store while it was served.\n",
    true,
  );
}

async function lossIn(config: Config): Promise<Loss | undefined> {
  const has = await unless(UNUSABLE, hasControl(config.volumeRoot));
  if (!has) return has === false ? "absent" : undefined;
  const volume = await openRoots(config);
  try {
    if (!(await volume.isThere(volume.control("format"))) && !(await wasServed(volume))) return "absent";
    if (await volume.isThere(volume.control(OUTDATED))) return "outdated";
    return (await new DamagedStore(volume).isWiped()) ? "wiped" : undefined;
  } finally {
    await volume.close();
  }
}

async function refusalOf(store: MirrorStore, config: Config, loss: Loss): Promise<string | undefined> {
  const { volumeRoot } = config;
  try {
    // A listing needs no encryption key, and even a damaged state proves that a volume existed.
    const [newest] = await new MirrorReader(store, []).names();
    const deletedMs = newest ? undefined : await lastArrivalIn(store).catch(unlessRefused);
    // The server's times may be whole seconds.
    const asOf = deletedMs === undefined ? undefined : new Date(deletedMs + 1_000).toISOString();
    if (!newest && !asOf) return undefined;
    const way = `Stop all replicas, and run ${rebuildCommand(config, asOf)}.`;
    if (loss === "wiped") return `The files in ${volumeRoot}/${CONTROL} are deleted or overwritten. ${way}`;
    if (loss === "outdated")
      return (
        `An older copy has replaced ${volumeRoot}/${CONTROL} while it was served. ${way} ` +
        `To go on with that copy instead, delete ${CONTROL}/${OUTDATED}.`
      );
    const what = newest
      ? `holds one, with a state of ${new Date(newest.timeMs).toISOString()}`
      : "has held one: its states are deleted, and the bucket has their versions";
    return (
      `${volumeRoot} holds no volume, but its mirror ${store.url} ${what}. ` +
      `Nothing was changed. If a mount is missing, mount it. ${rebuildAdvice(config, asOf)} ` +
      "To start a new volume on purpose, set another mirrorUrl."
    );
  } catch (error) {
    if (!(error instanceof MirrorStoreError)) throw error;
    if (loss !== "absent") return undefined;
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
export function rebuildAdvice(config: Config, asOf?: string): string {
  const general = `\`safefile-server rebuild ${shellWord(config.volumeRoot)} --from MIRROR_URL --in-place\``;
  return `If the volume or its ${CONTROL} is lost, run ${rebuildCommand(config, asOf) ?? general}.`;
}
