/** `safefile deploy` keeps the files of `PATH` in `PATH.releases/N`, and makes `PATH` a link to one of those. */
export * from "./release-link.js";

const RELEASE = /^(.*?[^/])\.releases(?:(\/[1-9]\d*)(\/.*)?)?$/s;

/** Maps a path below `PATH.releases` to the path below `PATH` where it appears while its release is served. */
export interface Shown {
  readonly path: string;
  /** What the mapped path was: the directory of all releases, one release, or an entry in a release. */
  readonly from: "releases" | "release" | "entry";
}

/** Maps by name alone, so that no rule depends on which release is currently served. */
export function shownOf(path: string): Shown | undefined {
  const [, deployed, release, rest] = (path.includes(".releases") && RELEASE.exec(path)) || [];
  if (deployed === undefined) return undefined;
  return { path: deployed + (rest ?? ""), from: rest ? "entry" : release ? "release" : "releases" };
}
