import { History } from "lucide-preact";
import type { Query } from "../data/query.js";
import { linkTo } from "../data/route.js";
import type { Stream } from "../data/stream.js";
import { nameOf, visible } from "../parts/format.js";
import { PageHead, Tabs } from "../parts/layout.js";
import { Live } from "../parts/status.js";
import type { PointArguments } from "../past/point.js";

const VIEWS = {
  Contents: undefined,
  Operations: "operations",
  Past: "past",
  Protection: "protection",
  Sizes: "sizes",
};

interface TreeHeadProps {
  readonly path: string;
  readonly tab: keyof typeof VIEWS;
  /** What keeps the page up to date. */
  readonly live?: { readonly stream: Stream; readonly query: Query<unknown> };
  /** The tree and the point that are chosen on the page, with which a restore then begins. */
  readonly restored?: PointArguments & { readonly path: string };
  /** The past of a path may be a file, which has none of the other views. */
  readonly isFile?: boolean;
}

/** The name of a directory, and the ways to look at it. */
export function TreeHead({ path, tab, live, restored, isFile = false }: TreeHeadProps) {
  const links = Object.fromEntries(
    Object.entries(VIEWS).map(([text, view]) => [text, linkTo("files", { path, view })]),
  );
  const actions = (
    <>
      {live && <Live {...live} />}
      <a
        class="button"
        href={isFile ? linkTo("files", { path }) : linkTo("restores", { view: "new", path, ...restored })}
      >
        <History /> {isFile ? "History of this file" : "Restore this tree…"}
      </a>
    </>
  );
  return (
    <>
      <PageHead title={visible(nameOf(path)) || "Files"} actions={actions} />
      {!isFile && (
        <div class="views">
          <Tabs label="View" current={tab} links={links} />
        </div>
      )}
    </>
  );
}
