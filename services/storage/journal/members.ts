/**
 * Each incarnation (one run of a replica process) has a member file, which identifies the process and serves as its
 * heartbeat. It is the first file that the incarnation creates. A volume that is not migrated yet may have
 * these files in `members/`, so readers try that directory after `incarnations/`.
 */
import assert from "node:assert/strict";
import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import { type Name, type Stat, succeeded, type Volume } from "../../volume/volume.js";

export const MEMBER_DIRECTORIES = ["incarnations", "members"] as const;

export const memberName = (incarnation: IncarnationId): string => `incarnations/${incarnation}`;

/**
 * Applies `call` to the member file of `incarnation`. If `call` returns undefined or false, which means not found, the
 * second directory is tried.
 */
export async function atMember<T>(
  volume: Volume,
  incarnation: IncarnationId,
  call: (name: Name) => Promise<T>,
): Promise<T> {
  const [first, moved] = MEMBER_DIRECTORIES;
  const answer = await call(volume.control(`${first}/${incarnation}`));
  return answer === undefined || answer === false ? await call(volume.control(`${moved}/${incarnation}`)) : answer;
}

export const statMember = (volume: Volume, incarnation: IncarnationId): Promise<Stat | undefined> =>
  atMember(volume, incarnation, (name) => volume.stat(name));

/** The time of an incarnation's last heartbeat, by the volume's clock; 0 for none. */
export async function beatMs(volume: Volume, incarnation: IncarnationId): Promise<number> {
  const stats = await statMember(volume, incarnation);
  return Number((stats?.ctimeNs ?? 0n) / 1_000_000n);
}

/** Whether the member file exists. Bypasses the client caches of a network volume. */
export const isMember = (volume: Volume, incarnation: IncarnationId): Promise<boolean> =>
  atMember(volume, incarnation, (name) => volume.isThere(name));

/** Updates the heartbeat. Returns false if the member file is gone. */
export const touchMember = (volume: Volume, incarnation: IncarnationId): Promise<boolean> =>
  succeeded(volume.touch(volume.control(memberName(incarnation))), ["ENOENT"]);

/**
 * The incarnations that still have a member file, oldest first. They are running, or are dead and not yet recovered.
 */
export async function membersOf(volume: Volume): Promise<IncarnationId[]> {
  const lists = [];
  for (const each of MEMBER_DIRECTORIES) lists.push(await volume.list(volume.control(each)));
  assert(lists.some(Boolean), ".safefile/incarnations is missing, so the volume is damaged");
  return [...new Set(lists.flatMap((names) => names ?? []))].filter(isIncarnationId).sort();
}
