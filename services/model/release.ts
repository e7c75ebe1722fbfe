/** `safefile deploy` keeps the files of `PATH` in `PATH.releases/N`, and makes `PATH` a link to one of those. */
export * from "./release-link.js";

const RELEASE = /^(.*?[^/])\.releases(?:(\/[1-9]\d*)(\/.*)?)?$/s;

/** Where a deployed path shows, or can be made to show, what lies at another path. */
export interface Shown {
  readonly path: string;
  /** What the other path is: the directory of all releases, one release, or something in one. */
  readonly from: "releases" | "release" | "entry";
}

/** By the name alone, so that no rule depends on which release is served at the moment. */
export function shownOf(path: string): Shown | undefined {
  const [, deployed, release, rest] = (path.includes(".releases") && RELEASE.exec(path)) || [];
  if (deployed === undefined) return undefined;
  return { path: deployed + (rest ?? ""), from: rest ? "entry" : release ? "release" : "releases" };
}
