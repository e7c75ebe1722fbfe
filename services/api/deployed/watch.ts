import { type FilePath, isWithin } from "../../model/path.js";
import { releaseOf, shownOf } from "../../model/release.js";
import { deploymentOf } from "../../read/query/link-above.js";
import { isInside, type WatchScope } from "../../read/watch/scope.js";
import type { WatchEvent } from "../../read/watch/watcher.js";
import type { ApiDependencies } from "../dependencies.js";

/**
 * Changes that are filtered out here still suppress the underlying watch's heartbeats, so send substitutes at this
 * interval.
 */
const HEARTBEAT_MS = 1_000;

/**
 * Widens a watch in case its path is or becomes deployed (a symlink `P` to `P.releases/N`): adds its ancestors, and the
 * corresponding paths in releases.
 */
export const withReleases = (scope: WatchScope): WatchScope => ({
  ...scope,
  isRelated(changed) {
    const shown = shownOf(changed);
    return isWithin(scope.path, changed) || (shown?.from === "entry" && isInside(scope, shown.path as FilePath));
  },
});

/**
 * Translates the events of a widened watch. A switch of releases becomes a gap, changes in the served release appear
 * under the watched path, and the other added events are dropped.
 */
export async function* asDeployed(
  on: ApiDependencies,
  scope: WatchScope,
  events: AsyncIterable<WatchEvent>,
): AsyncGenerator<WatchEvent> {
  let served: string | undefined;
  let sentMs: number | undefined;
  for await (const event of events) {
    const { position } = event;
    if (sentMs === undefined || event.kind === "gap") {
      const found = await deploymentOf(on.mutations.files, scope.path);
      served = found && scope.isShown?.(found.link) ? found.served : undefined;
      sentMs = performance.now();
    }
    const due: WatchEvent[] = [];
    if (event.kind !== "change") due.push(event);
    else {
      const { revision } = event;
      const { path } = revision;
      const isOwn = isInside(scope, path);
      if (isWithin(scope.path, path)) {
        const release = releaseOf(path, revision.content?.link);
        if (
          release ||
          served?.startsWith(`${path}.releases/`) ||
          (!isOwn && !served && (await hasReleases(on, path)))
        ) {
          served = release ? `${path}.releases/${release}${scope.path.slice(path.length)}` : undefined;
          // A watch that resumes from the gap must still get the change of the link.
          due.push({
            kind: "gap",
            position: { ...position, sequence: Math.max(0, position.sequence - Number(isOwn)) },
          });
        }
      }
      if (isOwn) due.push(event);
      else if (served && isWithin(path, served))
        due.push({ ...event, shownPath: (scope.path + path.slice(served.length)) as FilePath });
    }
    if (due.length === 0 && performance.now() - sentMs >= HEARTBEAT_MS) due.push({ kind: "heartbeat", position });
    if (due.length > 0) sentMs = performance.now();
    yield* due;
  }
}

/**
 * Whether `path` has a releases directory. A resumed watch has no other sign that a removed entry was a deploy link.
 */
const hasReleases = ({ mutations }: ApiDependencies, path: FilePath): Promise<boolean> =>
  mutations.files.peekAnyway(`${path}.releases` as FilePath).then(Boolean, () => false);
