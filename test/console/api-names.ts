import type { DescMessage } from "@bufbuild/protobuf";
import { SERVICES } from "../../services/api/grpc/services.js";

export const METHODS = SERVICES.flatMap(({ methods }) => methods);

/** Each field of a message as an error names it, such as `undo.identity`. */
const namesIn = ({ fields }: DescMessage, depth: number): string[] =>
  fields.flatMap(({ name, message }) => [
    name,
    ...(message && depth > 0 ? namesIn(message, depth - 1).map((inner) => `${name}.${inner}`) : []),
  ]);

/** The names of the API's fields, apart from those that are an ordinary word. */
export const FIELD_NAMES: ReadonlySet<string> = new Set(
  METHODS.flatMap(({ input, output }) => [...namesIn(input, 2), ...namesIn(output, 2)])
    .flatMap((name) => [name, name.replace(/.*\./, "")])
    .filter((name) => /[._]/.test(name)),
);

export const fieldNamesIn = (text: string): string[] =>
  (text.match(/\w+(?:\.\w+)*/g) ?? []).filter((word) => FIELD_NAMES.has(word));
