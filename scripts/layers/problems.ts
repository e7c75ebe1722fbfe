import { forbiddenImports, importedBy } from "./imports.js";

const LINES_MAX = 400;

/** A comment that begins its line. */
const COMMENT = /^[ \t]*(?:\/\/.*|\/\*[\s\S]*?\*\/)/gm;

/** Comments and blank lines do not count, so that an explanation never forces a split. */
const codeLinesIn = (source: string): number => source.replace(COMMENT, "").match(/\S.*/g)?.length ?? 0;

/** Text by path below one folder. */
type Sources = ReadonlyMap<string, string>;

/** Circles of imports, each from a file back to it. Without the last import of each, no circle is left. */
function circlesIn(sources: Sources): string[][] {
  const circles: string[][] = [];
  const done = new Set<string>();
  const visit = (file: string, way: readonly string[]): void => {
    if (way.includes(file)) circles.push([...way.slice(way.indexOf(file)), file]);
    else if (!done.has(file)) {
      for (const next of new Set(importedBy(file, sources.get(file) ?? ""))) visit(next, [...way, file]);
      done.add(file);
    }
  };
  for (const file of sources.keys()) visit(file, []);
  return circles;
}

/** One line for each file below `folder` that is too long, and for each circle. */
export function shapeProblemsIn(folder: string, sources: Sources): string[] {
  const problems: string[] = [];
  for (const [file, source] of sources) {
    const lines = codeLinesIn(source);
    if (lines > LINES_MAX)
      problems.push(
        `${folder}/${file}: it has ${lines} lines of code, and may have ${LINES_MAX}. Split it at its second noun.`,
      );
  }
  for (const circle of circlesIn(sources))
    problems.push(
      `${folder}/${circle.join(" → ")}: these imports form a circle. Move what the files share into one below them.`,
    );
  return problems;
}

/** Like `shapeProblemsIn`, for `services/`, where the layers also forbid imports. */
export function problemsIn(sources: Sources): string[] {
  const forbidden = [...sources].flatMap(([file, source]) =>
    forbiddenImports(file, source).map(
      (why) => `services/${file}: ${why}. Move the code, or change scripts/layers/layers.ts.`,
    ),
  );
  return [...forbidden, ...shapeProblemsIn("services", sources)];
}
