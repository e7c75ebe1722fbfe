import path from "node:path";
import { DOORS, LAYERS } from "./layers.js";

/** The module of each static import, export and `import()`, with those that only name types. */
const IMPORT = /(?:^(?:import|export|\}) (?:[^"\n]* )?from |^import |\bimport\(\s*)"([^"]+)"/gm;

const holds = (folder: string, file: string): boolean => `${file}/`.startsWith(`${folder}/`);

/** The listed folder of a file below `services/`, and the number of its layer from the top. */
function placeOf(file: string): { folder: string; layer: number } | undefined {
  return LAYERS.flatMap((folders, layer) => folders.map((folder) => ({ folder, layer })))
    .filter(({ folder }) => holds(folder, file))
    .sort((left, right) => right.folder.length - left.folder.length)[0];
}

/** One sentence for each import of `source` that the layers forbid. `file` is its path below `services/`. */
export function forbiddenImports(file: string, source: string): string[] {
  const from = placeOf(file);
  if (!from) return ["its folder is in no layer"];
  const problems: string[] = [];
  for (const [, name = ""] of source.matchAll(IMPORT)) {
    const door = DOORS.find(({ module }) => module.test(name));
    if (door && !door.through.some((folder) => holds(folder, file)))
      problems.push(`only ${door.through.join(", ")} may import ${name}`);
    if (!name.startsWith(".")) continue;
    const to = placeOf(path.join(path.dirname(file), name).replace(/\.js$/, ".ts"));
    if (!to) problems.push(`${name} is in no layer`);
    else if (to.folder !== from.folder && to.layer <= from.layer)
      problems.push(`${from.folder} may not import ${to.folder} (${name}), which is not below it`);
  }
  return problems;
}
