import { useMemo, useState } from "preact/hooks";
import type { DiffRevisionsResponse } from "#gen/recovery_service_pb.js";
import { bytes, count, visible } from "../parts/format.js";
import { More, Notice } from "../parts/status.js";
import { type Row, rowsOf, splitByChange } from "./diff-rows.js";

const ROWS_AT_ONCE = 1_000;

interface DifferenceProps {
  readonly answer: DiffRevisionsResponse;
  readonly titles: readonly [left: string, right: string];
  /** Shows the way from the answer's target back to its base. */
  readonly isReversed?: boolean;
}

/** Two contents side by side; on a phone, one line below the other. */
export function Difference({ answer, titles, isReversed = false }: DifferenceProps) {
  const [shown, setShown] = useState(ROWS_AT_ONCE);
  const rows = useMemo(() => {
    const laidOut = rowsOf(answer.diff);
    if (isReversed) for (const { sides } of laidOut) sides.reverse();
    return laidOut;
  }, [answer, isReversed]);
  const [left, right] = isReversed ? [answer.target, answer.base] : [answer.base, answer.target];
  // A deletion, a directory and a link have no digest, and no mode or size to compare.
  const areFiles = left && right && left.sha256.length > 0 && right.sha256.length > 0;
  const changed = (side: number) => count(rows.filter(({ kind, sides }) => kind === "changed" && sides[side]).length);
  return (
    <>
      {areFiles && left.mode !== right.mode && (
        <Notice tone="info">
          The mode changes from {left.mode.toString(8)} to {right.mode.toString(8)}.
        </Notice>
      )}
      {answer.note && (
        <Notice tone="info">
          {isReversed && "From the revision to the file as it is now: "}
          {answer.note}
        </Notice>
      )}
      {answer.truncated && <Notice tone="warn">The difference is too long. This is only its beginning.</Notice>}
      {answer.identical && <p class="empty">The contents are the same.</p>}
      {!answer.identical && rows.length === 0 && (
        <p class="empty">
          The contents differ{areFiles && ` (${bytes(left.sizeBytes)} and ${bytes(right.sizeBytes)})`}.
        </p>
      )}
      {rows.length > 0 && (
        <table class="diff">
          <thead>
            <tr>
              <th scope="col">
                {titles[0]} <span class="badge bad">−{changed(0)}</span>
              </th>
              <th scope="col">
                {titles[1]} <span class="badge good">+{changed(1)}</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, shown).map((row, at) => (
              <tr key={at} class={row.kind}>
                {row.kind === "gap" ? (
                  <td colSpan={2}>unchanged lines</td>
                ) : (
                  [0, 1].map((side) => <Cell key={side} row={row} side={side} />)
                )}
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <More more={rows.length > shown ? () => setShown(2 * shown) : undefined}>The difference goes on.</More>
    </>
  );
}

function Cell({ row: { kind, sides }, side }: { row: Row; side: number }) {
  const line = sides[side];
  const other = sides[1 - side];
  if (!line) return <td class="none" />;
  const Text = kind === "same" ? "span" : side === 0 ? "del" : "ins";
  // A carriage return at the end is shown only where it is the difference.
  const isCrlf = (other ?? line).text.endsWith("\r") && line.text.endsWith("\r");
  const [own, others] = [line, other ?? line].map(({ text }) => (isCrlf ? text.slice(0, -1) : text));
  const [head, middle, tail] = splitByChange(own!, others!).map(visible);
  return (
    <td class={Text} data-line={line.number}>
      <Text>
        {head}
        {middle && <mark>{middle}</mark>}
        {tail}
      </Text>
      {line.lacksBreak && <small>No line break at the end</small>}
    </td>
  );
}
