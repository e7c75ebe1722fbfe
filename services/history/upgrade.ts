import { VolumeUnavailableError } from "../errors/index.js";
import { isIncarnationId } from "../model/operation.js";
import { openFormat, UPGRADED, upgradeFormat } from "../storage/protocol/format.js";
import { knowsPacks } from "../storage/protocol/incarnation.js";
import { namesIn } from "../storage/protocol/names.js";
import { Generations } from "../storage/recovery/generations.js";
import type { Volume } from "../volume/volume.js";
import type { HistoryDependencies } from "./dependencies.js";
import { EMPTY } from "./manifest.js";
import type { Manifests } from "./manifests.js";
import { olderMember } from "./members.js";
import { DEFAULT_POLICY, type Policy } from "./retention/policy.js";

/** Whether the volume was made with format 1. */
export async function isFromFormat1(volume: Volume): Promise<boolean> {
  const { version, features } = await openFormat(volume);
  return version === 1 || features.includes(UPGRADED);
}

/** The policies of the first manifest. A volume of format 1 loses nothing until an operator chooses one. */
export const firstPolicies = async (volume: Volume): Promise<Policy[]> =>
  (await isFromFormat1(volume)) ? [] : [DEFAULT_POLICY];

/** Gives a new volume of format 3 its first manifest. That comes before its first journal. */
export async function beginHistory(volume: Volume, manifests: Manifests): Promise<void> {
  if ((await manifests.current()).name || (await openFormat(volume)).version < 3) return;
  await manifests.create({ ...EMPTY, format: 3, heads: [], policies: [DEFAULT_POLICY] });
  await manifests.current();
}

/**
 * Gives the volume format 2 and its first manifest, unless it has one. Any replica may repeat this after any step.
 *
 * Older versions take a removed segment for an empty one, so none may run from here on. Such a replica reads `format`,
 * registers in `incarnations/`, and then needs `generations/`. These steps go in the same order but for the last two:
 * so it refuses the format, or finds no `generations/`, or is seen by the last look.
 */
export async function upgrade({ volume, incarnation, archive: { manifests } }: HistoryDependencies): Promise<void> {
  await beginHistory(volume, manifests);
  if ((await manifests.current()).name) return;
  const sharing: string[] = [];
  if (await isFromFormat1(volume)) {
    await refuseOlder(volume);
    await upgradeFormat(volume, incarnation.nextOperation());
    await new Generations(volume).move();
    await refuseOlder(volume);
    for (const journal of (await namesIn(volume, "journal")).filter(isIncarnationId))
      if (!(await knowsPacks(volume, journal))) sharing.push(journal);
  }
  await manifests.create({ ...EMPTY, sharing, policies: await firstPolicies(volume) });
}

async function refuseOlder(volume: Volume): Promise<void> {
  const older = await olderMember(volume);
  if (!older) return;
  const what = `Pins and retention need format 2, and the replica ${older} runs a version that cannot read it.`;
  throw new VolumeUnavailableError(undefined, what, {}, "upgrade or stop that replica, then try again");
}
