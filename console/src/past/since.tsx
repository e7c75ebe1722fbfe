import { type FileInfo, FileType, type Point } from "#gen/common_pb.js";
import { type DiffEntry, DiffKind } from "#gen/history_service_pb.js";
import { past } from "../data/api.js";
import { useScan } from "../data/scan.js";
import { bytes, count, visible, words } from "../parts/format.js";
import { Notice, Scanning } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Badge, PathLink, type Tone } from "../parts/text.js";

/** The comparison stops there. */
const ENTRIES_MAX = 5_000;

const KINDS: Partial<Record<DiffKind, readonly [string, Tone]>> = {
  [DiffKind.ADDED]: ["Added", "good"],
  [DiffKind.DELETED]: ["Deleted", "bad"],
  [DiffKind.MODIFIED]: ["Modified", "info"],
  [DiffKind.TYPE]: ["Another type", "info"],
  [DiffKind.ATTRIBUTES]: ["Other attributes", "plain"],
  [DiffKind.UNKNOWN]: ["Not known", "warn"],
};

const sizeOf = (file: FileInfo | undefined) =>
  file && (file.type === FileType.FILE ? bytes(file.sizeBytes) : words(FileType[file.type]));

/** How the live tree differs from a point, with what other programs have changed. */
export function Since({ path, point }: { path: string; point: Point }) {
  const scan = useScan(
    (): DiffEntry[] => [],
    async (found, signal, show) => {
      for await (const { entries } of past.diffTree({ path, base: point }, { signal })) {
        if (found.push(...entries) > ENTRIES_MAX) return;
        show();
      }
    },
  );
  return (
    <>
      <Scanning scan={scan}>Comparing the tree…</Scanning>
      {scan.found.length > ENTRIES_MAX && (
        <Notice tone="warn">
          These are only the first {count(ENTRIES_MAX)} differences. Open a directory further down.
        </Notice>
      )}
      <Table
        rows={scan.found.slice(0, ENTRIES_MAX)}
        keyOf={(entry) => entry.path}
        columns={{
          Path: ({ path, base, problem, note }) => (
            <div>
              <PathLink path={path} args={base?.revision ? { from: base.revision, to: 0n } : {}} />
              <small>{visible(problem || note)}</small>
            </div>
          ),
          Difference: ({ kind }) => {
            const [text, tone] = KINDS[kind] ?? [words(DiffKind[kind]), "plain"];
            return <Badge tone={tone}>{text}</Badge>;
          },
          Then: ({ base }) => sizeOf(base),
          Now: ({ target }) => sizeOf(target),
        }}
        right={["Then", "Now"]}
        empty={scan.isDone ? "Nothing has changed since then." : "Nothing so far."}
      />
    </>
  );
}
