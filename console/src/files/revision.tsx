import { type Revision, RevisionKind } from "#gen/common_pb.js";
import { callerName, count, visible, words } from "../parts/format.js";
import { Badge, type Tone } from "../parts/text.js";

/** Whether the revision is a file or a link, which can be shown and restored. */
export const hasContent = ({ sha256, linkTarget }: Revision): boolean => sha256.length + linkTarget.length > 0;

/** Where a symbolic link leads, for people; empty for everything else. */
export const targetOf = (entry: { linkTarget: Uint8Array } | undefined): string =>
  visible(new TextDecoder("utf-8", { ignoreBOM: true }).decode(entry?.linkTarget));

export const authorOf = ({ outside, identity }: Revision): string =>
  outside ? "another program" : callerName(identity);

/** Without the ids that an undo notes for itself. */
export const labelTexts = (labels: Revision["labels"]): string[] =>
  Object.entries(labels).flatMap(([name, value]) =>
    (name === "undo" && /^[0-9A-Z]{26}$/.test(value)) || (name === "undo-to" && labels.undo)
      ? []
      : visible(`${name}: ${value}`),
  );

export const UNSTEADY = "Another program kept writing while this was read, so it may mix several states of the file.";

export const Unsteady = () => (
  <span class="badge warn" title={UNSTEADY}>
    Unsteady
  </span>
);

const KINDS: Partial<Record<RevisionKind, readonly [string, Tone]>> = {
  [RevisionKind.WRITE]: ["Written", "info"],
  [RevisionKind.APPEND]: ["Appended", "info"],
  [RevisionKind.PATCH]: ["Patched", "info"],
  [RevisionKind.COPY]: ["Copied here", "info"],
  [RevisionKind.MOVE]: ["Moved here", "info"],
  [RevisionKind.DELETE]: ["Deleted", "bad"],
  [RevisionKind.ROLLBACK]: ["Restored", "good"],
  [RevisionKind.RESTORE]: ["Restored", "good"],
  [RevisionKind.EXTERNAL]: ["Written outside", "warn"],
  [RevisionKind.EXTERNAL_DELETE]: ["Deleted outside", "bad"],
  [RevisionKind.MAKE_DIRECTORY]: ["Directory made", "plain"],
  [RevisionKind.REMOVE_DIRECTORY]: ["Directory removed", "bad"],
  [RevisionKind.STORED_AGAIN]: ["Stored again", "plain"],
  [RevisionKind.LOST]: ["Lost", "bad"],
};

export const Kind = ({ revision }: { revision: Revision }) => (
  <>
    <KindAlone revision={revision} />
    {revision.unsteady && <Unsteady />}
  </>
);

function KindAlone({ revision }: { revision: Revision }) {
  const { kind } = revision;
  if (revision.minor) return <Badge>New time or link</Badge>;
  if (kind === RevisionKind.WRITE && targetOf(revision)) return <Badge tone="info">Linked</Badge>;
  if (kind === RevisionKind.WRITE && revision.revision === 1n) return <Badge>Created</Badge>;
  if (kind === RevisionKind.MOVE && !hasContent(revision)) return <Badge tone="bad">Moved away</Badge>;
  const [text, tone] = KINDS[kind] ?? [words(RevisionKind[kind]), "plain"];
  return <Badge tone={tone}>{text}</Badge>;
}

/** How many paths of an operation got a revision of one kind. */
export function KindCount({ kind, paths }: { kind: RevisionKind; paths: bigint }) {
  const [text, tone] = KINDS[kind] ?? [words(RevisionKind[kind]), "plain"];
  // Both ends of a move have this kind.
  const shown = kind === RevisionKind.MOVE ? "Moved from or to" : text;
  return <Badge tone={tone}>{`${shown}: ${count(paths)}`}</Badge>;
}
