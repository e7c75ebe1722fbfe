import { type FileInfo, FileType, type Point } from "#gen/common_pb.js";
import { type DiffEntry, DiffKind } from "#gen/history_service_pb.js";
import { past } from "../data/api.js";
import type { LinkArguments } from "../data/route.js";
import { useScan } from "../data/scan.js";
import { Unsteady } from "../files/revision.js";
import { addTo, Filtered, groupOf, type Searchable } from "../parts/filtered.js";
import { bytes, moment, words } from "../parts/format.js";
import { searchKey } from "../parts/names.js";
import { Notice, Scanning } from "../parts/status.js";
import { Badge, PathLink, Sentence, type Tone } from "../parts/text.js";

/** In the order of the list: a loss comes first. */
const KINDS = new Map<DiffKind, readonly [string, Tone]>([
  [DiffKind.DELETED, ["Deleted", "bad"]],
  [DiffKind.MODIFIED, ["Modified", "info"]],
  [DiffKind.TYPE, ["Another type", "info"]],
  [DiffKind.ADDED, ["Added", "good"]],
  [DiffKind.ATTRIBUTES, ["Other attributes", "plain"]],
  [DiffKind.UNKNOWN, ["Not known", "warn"]],
]);

/** Only what the list shows of a difference, since it keeps very many. */
interface Row extends Searchable {
  readonly kind: DiffKind;
  readonly remark: string;
  readonly isUnsteady: boolean;
  readonly link: LinkArguments;
  readonly sizes: readonly (bigint | string | undefined)[];
}

const sizeOf = (file: FileInfo | undefined) =>
  file && (file.type === FileType.FILE ? file.sizeBytes : words(FileType[file.type]));
const sizeText = (size: Row["sizes"][number]) => (typeof size === "bigint" ? bytes(size) : size);

const rowOf = ({ path, kind, base, target, problem, note }: DiffEntry): Row => ({
  path,
  key: searchKey(path),
  kind,
  remark: problem || note,
  isUnsteady: base?.unsteady === true || target?.unsteady === true,
  link: base?.revision && target ? { from: base.revision, to: target.revision } : {},
  sizes: [sizeOf(base), sizeOf(target)],
});

interface DifferencesProps {
  readonly path: string;
  readonly base: Point;
  /** Without it, the live tree with what other programs have changed. */
  readonly target?: Point;
  readonly empty?: string;
}

/** How a tree differs between two points. */
export function Differences({ path, base, target, empty = "Nothing has changed since then." }: DifferencesProps) {
  const scan = useScan(
    () => ({
      timeMs: Date.now(),
      notes: [] as string[],
      groups: new Map([...KINDS].map(([kind, look]) => [kind, groupOf<Row>(...look)])),
    }),
    async ({ notes, groups }, signal, show) => {
      for await (const { entries, pointNotes } of past.diffTree({ path, base, target }, { signal })) {
        notes.push(...pointNotes);
        for (const entry of entries) addTo(groups.get(entry.kind), rowOf(entry));
        show();
      }
    },
  );
  const [before, after] = target ? ["Before", "After"] : ["Then", "Now"];
  return (
    <>
      {/* Before an operation there is seldom a capture, and nobody has asked for that very time. */}
      {!target &&
        scan.found.notes.map((note) => (
          <Notice key={note} tone="info">
            <Sentence text={note} />
          </Notice>
        ))}
      {!target && scan.isDone && (
        <p class="more">
          Compared at {moment(scan.found.timeMs)}
          <button type="button" onClick={scan.restart}>
            Compare again
          </button>
        </p>
      )}
      <Scanning scan={scan}>Comparing the tree. The counts are not complete yet…</Scanning>
      <Filtered
        groups={[...scan.found.groups.values()]}
        columns={{
          Path: ({ path, link, remark, isUnsteady }) => (
            <div>
              <PathLink path={path} args={link} /> {isUnsteady && <Unsteady />}
              <small>
                <Sentence text={remark} />
              </small>
            </div>
          ),
          Difference: ({ kind }) => <Badge tone={KINDS.get(kind)![1]}>{KINDS.get(kind)![0]}</Badge>,
          [before]: ({ sizes }: Row) => sizeText(sizes[0]),
          [after]: ({ sizes }: Row) => sizeText(sizes[1]),
        }}
        right={[before, after]}
        empty={scan.isDone ? empty : "Nothing so far."}
      />
    </>
  );
}
