/** Helpers by which the upgrades to formats 2 and 3 ensure that no older version of Safefile uses the volume. */
import { OlderReplicaError } from "../errors/index.js";
import type { IncarnationId, OperationId } from "../model/operation.js";
import { membersOf } from "../storage/journal/members.js";
import { type Format, openFormat, UPGRADED } from "../storage/protocol/format.js";
import { formatKnownTo } from "../storage/protocol/incarnation.js";
import { codeOf, type Volume } from "../volume/volume.js";

/** Finds a replica that is still registered on the volume, and whose version may not support `format`. */
export async function olderMember(volume: Volume, format: number, members?: readonly IncarnationId[]) {
  for (const member of members ?? (await membersOf(volume)))
    if ((await formatKnownTo(volume, member)) < format) return member;
  return undefined;
}

export async function refuseOlder(volume: Volume, format: 2 | 3, members?: readonly IncarnationId[]): Promise<void> {
  const older = await olderMember(volume, format, members);
  if (!older) return;
  const what = `${format === 2 ? "Pins and retention need" : "This needs"} format ${format}, and the replica ${older} runs a version that cannot read it.`;
  throw new OlderReplicaError(what);
}

/** Raises the version of the format to `wanted`, durably. */
export async function upgradeFormat(volume: Volume, operation: OperationId, wanted: 2 | 3): Promise<void> {
  const { volumeId, version, features } = await openFormat(volume);
  if (version < wanted) {
    const format: Format = { volumeId, version: wanted, features: version === 1 ? [...features, UPGRADED] : features };
    const draft = volume.control(`fenced/${operation}.format`);
    await volume.createWith(draft, `${JSON.stringify(format)}\n`, true);
    await volume.rename(draft, volume.control("format")).catch(async (error: unknown) => {
      // On a network volume, ENOENT can mean that the rename succeeded and its reply was lost. Another replica may have
      // replaced the file again since, so accept any `format` that has at least the wanted version.
      if (codeOf(error) !== "ENOENT" || (await openFormat(volume)).version < wanted) throw error;
    });
  }
  await volume.syncDirectory(volume.control("."));
}
