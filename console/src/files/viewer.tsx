import { ArrowRight, Download } from "lucide-preact";
import type { FileInfo, Revision } from "#gen/common_pb.js";
import { useAction } from "../data/action.js";
import { recovery } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { type Arguments, go, linkTo } from "../data/route.js";
import { Tabs } from "../parts/layout.js";
import { Loaded, Problem } from "../parts/status.js";
import { Content, download } from "./content.js";
import { Difference } from "./difference.js";
import { hasContent, targetOf } from "./revision.js";

/** Revision 0 is the live file, as in the API. */
interface Shown {
  readonly from: bigint | undefined;
  readonly to: bigint;
  readonly isComparing: boolean;
}

const numberIn = (text = ""): bigint | undefined => (/^\d{1,15}$/.test(text) ? BigInt(text) : undefined);
const titleOf = (revision: bigint): string => (revision === 0n ? "The file now" : `Revision ${revision}`);

/** What the link asks for; otherwise the last change. */
export function shownIn(args: Arguments, file: FileInfo | undefined, revisions: readonly Revision[]): Shown {
  const readable = revisions.filter(hasContent).map(({ revision }) => revision);
  const to = numberIn(args.to) ?? file?.revision ?? readable[0] ?? 0n;
  const from = numberIn(args.from) || readable.find((each) => to === 0n || each < to);
  return { from, to, isComparing: from !== undefined && args.tab !== "content" };
}

interface ViewerProps {
  readonly path: string;
  readonly shown: Shown;
  readonly file: FileInfo | undefined;
  readonly revisions: readonly Revision[];
}

export function Viewer({ path, shown: { from, to, isComparing }, file, revisions }: ViewerProps) {
  const save = useAction(() => download(path, to));
  const readable = revisions.filter(hasContent).map(({ revision }) => revision);
  const choice = (side: "from" | "to", label: string, value: bigint, offered: readonly bigint[]) => {
    const others = isComparing ? { from, to } : { tab: "content" };
    return (
      <select
        aria-label={label}
        value={String(value)}
        onChange={(event) => go(linkTo("files", { path, ...others, [side]: event.currentTarget.value }))}
      >
        {[...new Set([...offered, value])].map((each) => (
          <option key={String(each)} value={String(each)}>
            {titleOf(each)}
          </option>
        ))}
      </select>
    );
  };
  // The first revision has none before it, and is compared with the newest.
  const pair = from === undefined ? { from: to, to: readable[0] } : { from, to };
  const links = {
    Compare: linkTo("files", { path, ...pair }),
    Content: linkTo("files", { path, from, to, tab: "content" }),
  };
  const key = `${from} ${to || file?.etag}`;
  return (
    <section class="card" aria-label="Viewer">
      <div class="card-head">
        {from !== undefined || readable.length > 1 ? (
          <Tabs label="View" current={isComparing ? "Compare" : "Content"} links={links} />
        ) : (
          <h2>Content</h2>
        )}
        <div class="actions">
          {isComparing && choice("from", "Compare from", from!, readable)}
          {isComparing && <ArrowRight />}
          {choice("to", isComparing ? "Compare to" : "Revision", to, file ? [0n, ...readable] : readable)}
          <button
            type="button"
            class="quiet"
            aria-label={`Download: ${titleOf(to)}`}
            title="Download"
            disabled={targetOf(to === 0n ? file : revisions.find(({ revision }) => revision === to)) !== ""}
            aria-busy={save.isBusy}
            onClick={save.run}
          >
            <Download />
          </button>
        </div>
      </div>
      <Problem error={save.error} />
      {isComparing ? (
        <Comparison key={key} path={path} from={from!} to={to} />
      ) : (
        <Content key={key} path={path} version={to} />
      )}
    </section>
  );
}

function Comparison({ path, from, to }: { path: string; from: bigint; to: bigint }) {
  const request = { path, baseRevision: from, targetRevision: to, contextLines: 5 };
  const query = useQuery("", (signal) => recovery.diffRevisions(request, { signal }));
  return (
    <Loaded query={query}>{(answer) => <Difference answer={answer} titles={[titleOf(from), titleOf(to)]} />}</Loaded>
  );
}
