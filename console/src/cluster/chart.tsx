import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { moment } from "../parts/format.js";
import { Card } from "../parts/layout.js";
import { Table } from "../parts/table.js";
import { useIsDark } from "../parts/theme.js";

const HEIGHT = 170;
/** They stand out from both themes, and from each other for color-blind readers. */
const COLORS = ["#0d9488", "#7c6cf0", "#e5533c"];
const DASHES = [[], [6, 3], [2, 2]];

export interface ChartProps {
  readonly title: string;
  readonly timesMs: number[];
  /** The values by the names of their lines. Null is a gap. */
  readonly lines: Record<string, (number | null)[]>;
  readonly format: (value: number) => string;
}

/** Lines over time, or the same values as a table, for keyboards and screen readers. */
export function Chart(props: ChartProps) {
  const { title, timesMs, lines, format } = props;
  const [isTable, setIsTable] = useState(false);
  const isDark = useIsDark();
  const toggle = (
    <button
      type="button"
      class="link"
      aria-label={`Table of ${title}`}
      aria-pressed={isTable}
      onClick={() => setIsTable(!isTable)}
    >
      Table
    </button>
  );
  const columns = Object.entries(lines).map(([name, values]) => [
    name,
    (at: number) => (values[at] == null ? "–" : format(values[at])),
  ]);
  return (
    <Card title={title} actions={toggle}>
      {isTable ? (
        <Table
          rows={[...timesMs.keys()].filter((at) => Object.values(lines).some((each) => each[at] !== null)).reverse()}
          keyOf={(at) => String(timesMs[at])}
          columns={{ From: (at) => moment(timesMs[at]!), ...Object.fromEntries(columns) }}
          right={Object.keys(lines)}
          empty="Nothing was measured."
        />
      ) : (
        <Plot key={isDark} {...props} />
      )}
    </Card>
  );
}

function Plot(props: ChartProps) {
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const first = useRef(props);
  useLayoutEffect(() => {
    const element = host.current!;
    const drawn = new uPlot(optionsOf(first.current, element), dataOf(first.current), element);
    plot.current = drawn;
    const resized = new ResizeObserver(() =>
      requestAnimationFrame(() => drawn.setSize({ width: element.clientWidth, height: HEIGHT })),
    );
    resized.observe(element);
    return () => {
      resized.disconnect();
      drawn.destroy();
    };
  }, []);
  useLayoutEffect(() => plot.current?.setData(dataOf(props)), [props]);
  return <div ref={host} class="plot" role="img" aria-label={`Chart of ${props.title}. The table has its values.`} />;
}

const dataOf = ({ timesMs, lines }: ChartProps): uPlot.AlignedData => [timesMs, ...Object.values(lines)];

function optionsOf({ lines, format }: ChartProps, element: HTMLElement): uPlot.Options {
  const { color, borderTopColor, fontFamily } = getComputedStyle(element);
  const axis = { stroke: color, font: `11px ${fontFamily}`, ticks: { show: false } };
  const seriesOf = (label: string, at: number): uPlot.Series => ({
    label,
    stroke: COLORS[at],
    fill: at === 0 ? `${COLORS[at]}22` : undefined,
    dash: DASHES[at],
    width: 2,
    value: (_, value) => (value == null ? "" : format(value)),
    points: { show: false, fill: COLORS[at], filter: (plot, line) => alone(plot.data[line] as (number | null)[]) },
  });
  return {
    width: element.clientWidth,
    height: HEIGHT,
    ms: 1,
    cursor: { y: false, drag: { x: false }, sync: { key: "cluster" } },
    scales: { y: { range: (_, __, max) => [0, 1.1 * max || 1] } },
    axes: [
      {
        ...axis,
        size: 26,
        space: 70,
        grid: { show: false },
        values: [
          [86_400_000, "{D} {MMM}"],
          [1, "{HH}:{mm}"],
        ],
      },
      { ...axis, size: 72, grid: { stroke: borderTopColor, width: 1 }, values: (_, ticks) => ticks.map(format) },
    ],
    series: [{ label: "Time", value: (_, ms) => (ms == null ? "" : moment(ms)) }, ...Object.keys(lines).map(seriesOf)],
  };
}

/** Values between two gaps make no line, so they get a dot. */
const alone = (values: readonly (number | null)[]): number[] =>
  [...values.keys()].filter((at) => values[at] != null && values[at - 1] == null && values[at + 1] == null);
