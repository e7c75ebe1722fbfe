/**
 * Makes the pages that come from the protos, the settings, the command, the scheduler and the benchmarks, and checks
 * all links.
 *
 *  node dist/scripts/docs/main.js            writes the pages
 *  node dist/scripts/docs/main.js --check    fails if a page is out of date or a link is broken
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { apiPages } from "./api.js";
import { backgroundPage } from "./background.js";
import { cliPage } from "./cli.js";
import { configurationPage } from "./configuration.js";
import { figurePages } from "./figures.js";
import { brokenLinks } from "./links.js";

const root = path.resolve(import.meta.dirname, "../../..");
const isCheck = process.argv.includes("--check");
const problems: string[] = [];

const made = [...apiPages(root), configurationPage(), backgroundPage(), await cliPage()].map((page) => ({
  ...page,
  text: `<!-- Made by \`make docs\`. -->\n\n${page.text}\n`,
}));
for (const page of [...made, ...figurePages((file) => readFileSync(path.join(root, file), "utf8"))]) {
  const file = path.join(root, page.path);
  const { text } = page;
  if (existsSync(file) && readFileSync(file, "utf8") === text) continue;
  if (isCheck) problems.push(`${page.path} is out of date: run \`make docs\` and commit the result`);
  else {
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
}
problems.push(...brokenLinks(root));
for (const problem of problems) console.error(problem);
process.exitCode = problems.length > 0 ? 1 : 0;
