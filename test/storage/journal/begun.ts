import { ulid } from "ulid";
import type { IncarnationId } from "../../../services/model/operation.js";
import type { Volume } from "../../../services/volume/volume.js";

/** Adds an incarnation to the volume, so that it may have a journal. */
export async function newIncarnation(volume: Volume): Promise<IncarnationId> {
  const incarnation = ulid() as IncarnationId;
  await volume.createWith(volume.control(`incarnations/${incarnation}`), "", false);
  return incarnation;
}
