/** `safefile deploy` keeps the files of `PATH` in `PATH.releases/N`, and makes `PATH` a link to one of those. */
export * from "./release-link.js";

const RELEASE = /^(.*?[^/])\.releases(?:(\/[1-9]\d*)(\/.*)?)?$/s;

/** The path under which a release's entry appears through the link: `site/a` for `site.releases/3/a`. */
export interface Shown {
  readonly path: string;
  /** What the mapped path was: the directory of all releases, one release, or an entry in a release. */
  readonly from: "releases" | "release" | "entry";
}

/**
 * Maps `site.releases/3/a` to `site/a`; undefined for a path outside the releases. It does not check which release the
 * link points to. So a rule that is written for `site/a` applies to that file in every release.
 */
export function shownOf(path: string): Shown | undefined {
  const [, deployed, release, rest] = (path.includes(".releases") && RELEASE.exec(path)) || [];
  if (deployed === undefined) return undefined;
  return { path: deployed + (rest ?? ""), from: rest ? "entry" : release ? "release" : "releases" };
}
