import { forbiddenImports, importedBy } from "./imports.js";

const LINES_MAX = 400;

/** Text by path below `services/`. */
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

/** One line for each forbidden import, each file that is too long, and each circle. */
export function problemsIn(sources: Sources): string[] {
  const problems: string[] = [];
  for (const [file, source] of sources) {
    for (const why of forbiddenImports(file, source))
      problems.push(`services/${file}: ${why}. Move the code, or change scripts/layers/layers.ts.`);
    const lines = source.trimEnd().split("\n").length;
    if (lines > LINES_MAX)
      problems.push(`services/${file}: it has ${lines} lines, and may have ${LINES_MAX}. Split it at its second noun.`);
  }
  for (const circle of circlesIn(sources))
    problems.push(
      `services/${circle.join(" → ")}: these imports form a circle. Move what the files share into one below them.`,
    );
  return problems;
}
