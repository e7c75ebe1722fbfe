import path from "node:path";
import { DOORS, LAYERS } from "./layers.js";

/** The module of each static import, export and `import()`, with those that only name types. */
const IMPORT = /(?:^(?:import|export|\}) (?:[^"\n]* )?from |^import |\bimport\(\s*)"([^"]+)"/gm;

const namesIn = (source: string): string[] => [...source.matchAll(IMPORT)].map(([, name = ""]) => name);
const fileOf = (from: string, name: string): string => path.join(path.dirname(from), name).replace(/\.js$/, ".ts");

/** The files that `source` imports, by their paths below `services/`. */
export const importedBy = (file: string, source: string): string[] =>
  namesIn(source).flatMap((name) => (name.startsWith(".") ? fileOf(file, name) : []));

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
  for (const name of namesIn(source)) {
    const door = DOORS.find(({ module }) => module.test(name));
    if (door && !door.through.some((folder) => holds(folder, file)))
      problems.push(`only ${door.through.join(", ")} may import ${name}`);
    if (!name.startsWith(".")) continue;
    const to = placeOf(fileOf(file, name));
    if (!to) problems.push(`${name} is in no layer`);
    else if (to.folder !== from.folder && to.layer <= from.layer)
      problems.push(`${from.folder} may not import ${to.folder} (${name}), which is not below it`);
  }
  return problems;
}
