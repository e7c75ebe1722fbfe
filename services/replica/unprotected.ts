import type { Components } from "./wiring/assembly.js";

export const UNPROTECTED =
  "The files that are here already are not protected yet. Run `safefile capture` to give them a history.";

/**
 * Whether to show the `UNPROTECTED` hint. That is so if the volume has files but no history, and no capture (a scan
 * that backs up existing files) has been started or scheduled.
 */
export async function isUnprotected({ volume, restores, capturing }: Components): Promise<boolean> {
  if ((await restores.managed.page("", "", 1)).length > 0) return false;
  if ((await capturing.schedules.catalog.refresh()).entries.size > 0) return false;
  if (!(await capturing.jobs.list("", true, () => true).next()).done) return false;
  return (await volume.listLive("")).length > 0;
}
