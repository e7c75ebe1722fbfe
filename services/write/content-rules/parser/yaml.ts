import { type Document, isAlias, isMap, isNode, isScalar, isSeq, parseAllDocuments, visit } from "yaml";
import { MalformedError, type ParsedDocument, positionAt } from "./parsed-document.js";

/**
 * The limit on alias expansions in one document. The library's default of 100 aliases rejects long CI configurations.
 * This limit still stops exponential expansion ("billion laughs").
 */
const ALIASES_MAX = 10_000;
/** Control characters that YAML forbids. The `yaml` library accepts them, so they are checked here. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it refuses
const CONTROL = /[\x00-\x08\x0b\x0c\x0e-\x1f]/;

type Refuse = (problem: string, offset: number) => never;

const offsetOfNode = (node: unknown): number => (isNode(node) ? (node.range?.[0] ?? 0) : 0);

/**
 * Parses all documents of a YAML 1.2 stream. Skips empty documents, such as the one after a trailing `---`. If all are
 * empty, returns a single null document.
 */
export function parseYaml(source: string): ParsedDocument[] {
  // YAML treats a lone carriage return as a line break, but the library does not. So convert it to a line feed.
  const text = source.replace(/^\ufeff/, "").replace(/\r(?!\n)/g, "\n");
  const refuse: Refuse = (problem, offset) => {
    throw new MalformedError(problem, positionAt(text, offset));
  };
  if (CONTROL.test(text)) refuse("a control character must be escaped", text.search(CONTROL));
  // Turn off `uniqueKeys`, which takes quadratic time. `checkNames` finds duplicate keys instead.
  const documents = parseAllDocuments(text, { prettyErrors: false, merge: true, uniqueKeys: false, logLevel: "error" });
  const [error] = "empty" in documents ? documents.errors : documents.flatMap(({ errors }) => errors);
  if (error) refuse(error.message, error.pos[0]);
  const parsed: ParsedDocument[] = [];
  for (const document of documents) {
    checkNames(document, refuse);
    const { contents } = document;
    if (!contents || (isScalar(contents) && contents.value === null && !contents.source)) continue;
    parsed.push({
      value: () => dataOf(document, refuse),
      positionOf: (keys) => positionAt(text, offsetOf(document, keys)),
    });
  }
  return parsed.length > 0 ? parsed : [{ value: () => null, positionOf: () => ({ line: 1 }) }];
}

/** Refuses a key that is there twice, and an alias without its anchor. */
function checkNames(document: Document, refuse: Refuse): void {
  const anchors = new Map<string, unknown>();
  const keysOf = new Map<unknown, Set<string>>();
  visit(document, {
    Node(_, node) {
      if (isAlias(node) && !anchors.has(node.source))
        refuse(`the alias *${node.source} has no anchor before it`, offsetOfNode(node));
      if (node.anchor) anchors.set(node.anchor, node);
    },
    Pair(_, { key }, above) {
      const named = isAlias(key) ? anchors.get(key.source) : key;
      // Check only scalar keys. Skip the merge key `<<`, which may repeat, and which the library represents as a
      // symbol.
      if (!isScalar(named) || typeof named.value === "symbol" || !isMap(above.at(-1))) return;
      // Compare numeric keys by their source text, because different long numbers may round to the same value.
      const name = String(typeof named.value === "number" ? named.source : named.value);
      const keys = keysOf.get(above.at(-1)) ?? new Set();
      if (keys.has(name)) refuse(`the key ${JSON.stringify(name)} is there twice`, offsetOfNode(key));
      keysOf.set(above.at(-1), keys.add(name));
    },
  });
}

function dataOf(document: Document, refuse: Refuse): unknown {
  try {
    return document.toJS({ maxAliasCount: ALIASES_MAX });
  } catch (error) {
    return refuse((error as Error).message, offsetOfNode(document.contents));
  }
}

function offsetOf(document: Document, keys: readonly string[]): number {
  let node: unknown = document.contents;
  let offset = offsetOfNode(node);
  for (const name of keys) {
    if (isAlias(node)) node = node.resolve(document);
    const pair = isMap(node) ? node.items.find(({ key }) => isScalar(key) && String(key.value) === name) : undefined;
    node = isSeq(node) ? node.items[Number(name)] : pair?.value;
    if (!pair && !node) break;
    offset = offsetOfNode(pair?.key ?? node);
  }
  return offset;
}
