import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { count } from "./format.js";
import { folded } from "./names.js";
import { Notice } from "./status.js";
import { Table } from "./table.js";
import type { Tone } from "./text.js";

/** Of each group, so that many rows of one hide none of another. */
export const GROUP_ROWS_MAX = 50_000;
const ROWS_AT_ONCE = 50;

export interface Searchable {
  readonly path: string;
  /** From `searchKey`. */
  readonly key: string;
}

/** The rows of one kind. */
export interface Group<Row> {
  readonly text: string;
  readonly tone: Tone;
  /** The total, including items that do not fit into `rows`. */
  total: number;
  readonly rows: Row[];
}

export const groupOf = <Row,>(text: string, tone: Tone): Group<Row> => ({ text, tone, total: 0, rows: [] });

export function addTo<Row>(group: Group<Row> | undefined, row: Row): void {
  if (group && ++group.total <= GROUP_ROWS_MAX) group.rows.push(row);
}

interface FilteredProps<Row> {
  readonly groups: readonly Group<Row>[];
  readonly columns: Record<string, (row: Row) => ComponentChildren>;
  readonly right?: readonly string[];
  readonly empty: string;
}

/** A long list of paths below its counts. A count chooses its rows, and a text narrows them. */
export function Filtered<Row extends Searchable>({ groups, empty, ...table }: FilteredProps<Row>) {
  const [text, setText] = useState("");
  const [chosen, setChosen] = useState<string>();
  const wanted = folded(text.trim());
  const found = groups
    .filter(({ total }) => total > 0)
    .map((group) => ({
      ...group,
      matches: wanted ? group.rows.filter(({ key }) => key.includes(wanted)) : group.rows,
    }));
  if (found.length === 0) return <p class="empty">{empty}</p>;
  return (
    <>
      <div class="filters">
        {found.map((each) => (
          <button
            key={each.text}
            type="button"
            class={`chip ${each.tone}`}
            aria-pressed={each.text === chosen}
            onClick={() => setChosen(each.text === chosen ? undefined : each.text)}
          >
            {`${each.text}: ${wanted && `${count(each.matches.length)} of `}${count(each.total)}`}
          </button>
        ))}
        <FilterField label="Filter by name" text={text} onChange={setText} />
      </div>
      {found.some(({ total, rows }) => total > rows.length) && (
        <Notice tone="warn">
          The counts are complete, but list and filter have only {count(GROUP_ROWS_MAX)} paths of each kind.
        </Notice>
      )}
      <Table
        key={`${chosen} ${wanted}`}
        rows={found.flatMap((each) => (chosen === undefined || each.text === chosen ? each.matches : []))}
        keyOf={({ path }, at) => `${at} ${path}`}
        atOnce={ROWS_AT_ONCE}
        empty="No path matches."
        {...table}
      />
    </>
  );
}

export const FilterField = ({
  label,
  text,
  onChange,
}: {
  label: string;
  text: string;
  onChange(text: string): void;
}) => (
  <input
    type="search"
    aria-label={label}
    placeholder={label}
    autoCapitalize="off"
    value={text}
    onInput={(event) => onChange(event.currentTarget.value)}
  />
);
