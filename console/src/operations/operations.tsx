import { ChevronRight, Undo2 } from "lucide-preact";
import { useState } from "preact/hooks";
import { RevisionKind } from "#gen/common_pb.js";
import type { LoggedOperation } from "#gen/history_service_pb.js";
import { useAction } from "../data/action.js";
import { past, recovery } from "../data/api.js";
import { usePages } from "../data/query.js";
import { go, linkTo } from "../data/route.js";
import { useChanges } from "../data/stream.js";
import { Kind, KindCount } from "../files/revision.js";
import { TreeHead } from "../files/tree-head.js";
import { callerName, counted, visible } from "../parts/format.js";
import { Card } from "../parts/layout.js";
import { Loaded, More, Notice, Problem } from "../parts/status.js";
import { Badge, Time } from "../parts/text.js";
import { OperationChanges } from "./operation-changes.js";

/** The operations that have changed a tree, newest first. */
export function Operations({ path }: { path: string }) {
  const query = usePages(path, (pageToken, signal) =>
    past.listOperations({ path, pageToken, pageSize: 25 }, { signal }),
  );
  const [opened, setOpened] = useState<string>();
  const [isBehind, setIsBehind] = useState(false);
  // New operations would push away the one that somebody reads.
  const isHeld = opened !== undefined || (query.data?.length ?? 0) > 1;
  const stream = useChanges(path, true, () => (isHeld ? setIsBehind(true) : query.reload()));
  const catchUp = (): void => {
    setIsBehind(false);
    query.reload();
  };
  const operations = query.data?.flatMap((page) => page.operations) ?? [];
  const warning = query.data?.find((page) => page.warning)?.warning;
  const newer = isBehind && (
    <button type="button" onClick={catchUp}>
      Show newer ones
    </button>
  );
  return (
    <>
      <TreeHead path={path} tab="Operations" stream={stream} />
      {warning && <Notice tone="warn">{warning}</Notice>}
      <Card title="Newest first" actions={newer}>
        <Loaded query={query}>
          {() => (
            <>
              {operations.length === 0 && !query.more && <p class="empty">No operation is recorded here.</p>}
              <ol class="feed">
                {operations.map((each) => (
                  <Operation
                    key={each.operationId}
                    tree={path}
                    operation={each}
                    isOpen={each.operationId === opened}
                    onToggle={() => setOpened(each.operationId === opened ? undefined : each.operationId)}
                  />
                ))}
              </ol>
              <More more={query.more} />
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

function titleOf({ paths, revisions: [first] }: LoggedOperation): string {
  if (!first) return counted(paths, "path");
  return `${visible(first.path)}${paths > 1 ? ` and ${counted(paths - 1n, "other")}` : ""}`;
}

interface OperationProps {
  readonly tree: string;
  readonly operation: LoggedOperation;
  readonly isOpen: boolean;
  onToggle(): void;
}

function Operation({ tree, operation, isOpen, onToggle }: OperationProps) {
  const { operationId, createTime, identity, labels, paths, kinds, revisions, capture } = operation;
  // The whole operation, also what lies outside of this tree: half a transaction is a state that never was.
  const undo = useAction(async () => {
    const point = { case: "undo", value: { operationId } } as const;
    go(linkTo("restores", { id: (await recovery.startRestore({ tree: true, point, dryRun: true })).restoreId }));
  });
  const title = titleOf(operation);
  // A capture has only found its directories.
  const counts = kinds.filter(({ kind }) => !capture || kind !== RevisionKind.MAKE_DIRECTORY);
  return (
    <li>
      <div class="operation">
        <button type="button" class="opener" aria-expanded={isOpen} onClick={onToggle}>
          <ChevronRight />
          <span>
            <bdi class="path">{title}</bdi> {capture && <Badge tone="good">Captured</Badge>}{" "}
            {paths === 1n && revisions[0] && !capture ? (
              <Kind revision={revisions[0]} />
            ) : (
              counts.map((each) => <KindCount key={each.kind} {...each} />)
            )}
            <small>
              <Time at={createTime} /> · {callerName(identity)}
              {Object.entries(labels).map(([name, value]) => ` · ${visible(`${name}: ${value}`)}`)}
            </small>
          </span>
        </button>
        {!capture && (
          <button type="button" aria-label={`Undo: ${title}`} aria-busy={undo.isBusy} onClick={undo.run}>
            <Undo2 /> Undo…
          </button>
        )}
      </div>
      <Problem error={undo.error} />
      {isOpen && <OperationChanges tree={tree} operation={operation} />}
    </li>
  );
}
