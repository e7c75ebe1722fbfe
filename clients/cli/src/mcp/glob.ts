import { FileType } from "@safefile/client";
import { z } from "zod";
import { comparable } from "#services/model/paths/spelling.js";
import { volumePath } from "../command-context.js";
import { BoundedText } from "./bounded-text.js";
import { EXCLUDE, filterOf, GLOB, parsed, plainGlob, reachOf } from "./globs.js";
import { CURSOR, DIRECTORY, LIMIT, tool } from "./tool.js";
import { type Position, Walk } from "./walk.js";

export const glob = tool({
  description:
    "Find paths by a glob, as a shell does. Answers with a path on each line; a directory ends with /. If the facts " +
    "have nextCursor, the search is not finished, even when it has found nothing yet.",
  input: z.strictObject({
    pattern: GLOB.describe(
      "Relative to path; case matters. *.md is only the top, **/*.md any depth. Also ?, [a-z], {a,b}",
    ),
    path: DIRECTORY,
    exclude: EXCLUDE,
    cursor: CURSOR,
    limit: LIMIT,
  }),
  async run(context, { pattern, path, exclude = [], cursor, limit }) {
    const plain = plainGlob(pattern);
    const wanted = parsed(plain);
    const isExcluded = filterOf(exclude);
    const { directory, recursive } = reachOf(plain);
    const walk = new Walk(context, volumePath(path), ["glob", pattern, exclude], cursor);
    const found = new BoundedText(limit);
    let matches = 0;
    let stops = 0;
    const answer = (next?: Position) => ({ matches, ...walk.facts(next), text: found.text });
    for await (const page of walk.pages(volumePath(`${path}/${directory}`), recursive, pattern)) {
      for (const { position, relative, file, leftOut } of page) {
        if (stops++ > 0 && walk.isOver) return answer(position);
        if (isExcluded(relative)) continue;
        const isDirectory = (file ?? leftOut)?.type === FileType.DIRECTORY;
        const isMatch = (isDirectory || !pattern.endsWith("/")) && wanted.matches(comparable(relative));
        if (leftOut && (isMatch || (isDirectory && recursive))) walk.passLeftOut(leftOut);
        if (!file || !isMatch) continue;
        if (!found.add(`${file.path}${isDirectory ? "/" : ""}\n`)) return answer(position);
        matches += 1;
      }
    }
    return answer();
  },
});
