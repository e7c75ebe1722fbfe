/** The settings for rules about what files may hold. */
import { file, MiB, number } from "./fields.js";

export const contentSettings = {
  contentRulesFile: file(
    "A YAML file of [content rules](security.md#content-rules): the sizes, types, formats and schemas that files must have. It and its schemas are read again within 10 s of a change.",
  ),
  parseBytesMax: number(
    8 * MiB,
    1,
    256 * MiB,
    "The largest file at a path whose rule asks for JSON, YAML or TOML. Such a file is parsed in memory; a larger one is rejected.",
  ),
  parseMsMax: number(
    30_000,
    100,
    600_000,
    "How long one file may take to be parsed and compared with a schema. A file that takes longer is rejected.",
  ),
  parsersMax: number(
    2,
    1,
    64,
    "How many processes of one replica parse files of any size. One more parses small files while those are busy. They start when they are first needed.",
  ),
  parserHeapBytesMax: number(
    1024 * MiB,
    64 * MiB,
    16 * 1024 * MiB,
    "The largest heap of each of these processes. A file that needs more is rejected.",
  ),
};
