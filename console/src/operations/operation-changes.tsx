import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { ChevronRight } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { type Revision, RevisionKind } from "#gen/common_pb.js";
import { DiffKind, type LoggedOperation } from "#gen/history_service_pb.js";
import { past, recovery, unlessNotFound } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { useScan } from "../data/scan.js";
import { Difference } from "../files/difference.js";
import { Kind } from "../files/revision.js";
import { callerName, count, counted, msOf, visible } from "../parts/format.js";
import { Name } from "../parts/names.js";
import { Loaded, Scanning } from "../parts/status.js";
import { Badge } from "../parts/text.js";
import { Differences } from "../past/differences.js";
import { toPoint } from "../past/point.js";
import type { Deed } from "./deed.js";

/** Of one operation. Each deleted path costs a call. */
const PATHS_MAX = 200;

interface Logged {
  readonly tree: string;
  readonly operation: LoggedOperation;
}

/** What an operation did to one path. */
interface PathChange {
  readonly path: string;
  readonly revision: bigint;
  readonly badge: ComponentChildren;
  readonly isDirectory: boolean;
}

const changeOf = (revision: Revision): PathChange => ({
  path: revision.path,
  revision: revision.revision,
  badge: <Kind revision={revision} />,
  isDirectory: revision.kind === RevisionKind.MAKE_DIRECTORY || revision.kind === RevisionKind.REMOVE_DIRECTORY,
});

/** What an entry of the list did to each path of a tree. */
export function DeedChanges({ tree, deed }: { tree: string; deed: Deed }) {
  const [newest] = deed;
  const { operationId, restoreId, capture, paths, revisions, identity } = newest;
  const since = String(msOf(deed.at(-1)?.createTime));
  // A capture counts as a whole from the time of its entry on.
  const before = { at: String(msOf(deed.at(-1)?.createTime) - 1) };
  const after = { operation: operationId };
  const isLarge = deed.length > 1 || ((capture || restoreId !== "") && paths > revisions.length);
  return (
    <div class="changes">
      <p class="links">
        <a href={linkTo("files", { path: tree, view: "past", ...before })}>The tree before</a>
        <a href={linkTo("files", { path: tree, view: "past", ...after })}>The tree afterwards</a>
        <a href={linkTo("restores", { view: "new", path: tree, ...before })}>Restore the tree to before this…</a>
        {!capture && (
          <a href={linkTo("restores", { view: "undo", path: tree, identity: identity || "anonymous", at: since })}>
            Undo all that {callerName(identity)} did from here on…
          </a>
        )}
      </p>
      {isLarge ? (
        <div class="card">
          <Differences
            path={tree}
            base={toPoint(before)}
            target={toPoint(after)}
            empty={
              capture
                ? "No difference is known: it has stored these paths for the first time."
                : "No content or attribute differs."
            }
          />
        </div>
      ) : (
        <OperationChanges tree={tree} operation={newest} />
      )}
      <small>
        {deed.length > 1 ? "Restore" : "Operation"} <code>{deed.length > 1 ? restoreId : operationId}</code>
      </small>
    </div>
  );
}

function OperationChanges({ tree, operation }: Logged) {
  const { paths, revisions, capture } = operation;
  const [isSearching, setIsSearching] = useState(false);
  const rest = paths - BigInt(revisions.length);
  return (
    <>
      {revisions.map((each) => (
        // A move would show its whole content twice.
        <Change key={each.path} change={changeOf(each)} isOpen={!capture && each.kind !== RevisionKind.MOVE} />
      ))}
      {rest > 0 && !isSearching && (
        <button type="button" onClick={() => setIsSearching(true)}>
          Find {counted(rest, "more path")}
        </button>
      )}
      {isSearching && <Rest tree={tree} operation={operation} />}
    </>
  );
}

/**
 * The log names only the first revisions of an operation. The others are among the differences between the millisecond
 * before it and its end. Other operations may share that millisecond, so each revision must name this one.
 */
async function* otherChanges({ tree, operation }: Logged, signal: AbortSignal): AsyncGenerator<PathChange> {
  const { operationId, createTime, revisions } = operation;
  const base = { kind: { case: "time", value: timestampFromMs(msOf(createTime) - 1) } } as const;
  const target = { kind: { case: "operation", value: operationId } } as const;
  for await (const { entries } of past.diffTree({ path: tree, base, target }, { signal }))
    for (const { path, kind, base: before, target: after } of entries) {
      if (revisions.some((each) => each.path === path)) continue;
      if (after?.operationId === operationId) {
        const badge = kind === DiffKind.ADDED ? <Badge>Created</Badge> : <Badge tone="info">Changed</Badge>;
        yield { path, revision: after.revision, badge, isDirectory: false };
      } else if (!after?.revision && kind !== DiffKind.UNKNOWN) {
        // A deletion or a directory, for which the difference names no revision.
        const revision = (before?.revision ?? 0n) + 1n;
        const found = await recovery.getRevision({ path, revision }, { signal }).catch(unlessNotFound);
        if (found?.revision?.operationId === operationId) yield changeOf(found.revision);
      }
    }
}

function Rest({ tree, operation }: Logged) {
  const wanted = Number(operation.paths) - operation.revisions.length;
  const room = PATHS_MAX - operation.revisions.length;
  const scan = useScan(
    (): PathChange[] => [],
    async (found, signal, show) => {
      for await (const change of otherChanges({ tree, operation }, signal)) {
        if (found.push(change) === Math.min(wanted, room)) return;
        show();
      }
    },
  );
  const missing = wanted - scan.found.length;
  return (
    <>
      {scan.found.map((each) => (
        <Change key={each.path} change={each} isOpen={false} />
      ))}
      <Scanning scan={scan}>Searching the tree…</Scanning>
      {scan.isDone && missing > 0 && (
        <p class="muted" role="status">
          Not listed: {counted(missing, "path")}.{" "}
          {scan.found.length === room
            ? `This shows ${count(PATHS_MAX)} at most; open a directory further down.`
            : "The search can miss directories, paths that stayed the same, and those that other programs had changed."}
        </p>
      )}
    </>
  );
}

function Change({ change, isOpen: isOpenAtFirst }: { change: PathChange; isOpen: boolean }) {
  const { path, revision, badge, isDirectory } = change;
  const [isOpen, setIsOpen] = useState(isOpenAtFirst);
  const name = (
    <span>
      <Name path={path} /> {badge}
    </span>
  );
  return (
    <div class="card">
      <div class="operation">
        {isDirectory ? (
          name
        ) : (
          <>
            <button type="button" class="opener" aria-expanded={isOpen} onClick={() => setIsOpen(!isOpen)}>
              <ChevronRight />
              {name}
            </button>
            <a href={linkTo("files", { path })} aria-label={`History of ${visible(path)}`}>
              History
            </a>
          </>
        )}
      </div>
      {isOpen && !isDirectory && <Step path={path} revision={revision} />}
    </div>
  );
}

function Step({ path, revision }: { path: string; revision: bigint }) {
  const query = useQuery("", (signal) => recovery.diffRevisions({ path, targetRevision: revision }, { signal }));
  return <Loaded query={query}>{(answer) => <Difference answer={answer} titles={["Before", "After"]} />}</Loaded>;
}
