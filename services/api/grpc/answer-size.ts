/** Keeps responses with lists of items within the gRPC message size limit. */
import { create, type DescMessage, type MessageInitShape, type MessageShape, toBinary } from "@bufbuild/protobuf";

/** The default limit of gRPC clients, in all languages, for one message. */
export const ANSWER_BYTES_MAX = 4 * 1024 * 1024;
/** The bytes of a response that are reserved for the page token and other fields besides the items. */
const BESIDE_BYTES = 64 * 1024;
/** What the encoding adds to each item: its field number and length. */
const ITEM_BYTES = 6;

export const sizeOf = <Desc extends DescMessage>(schema: Desc, message: MessageShape<Desc>): number =>
  toBinary(schema, message).length;

/** A cheap upper bound on the encoded size of `value`. It allows 24 bytes of overhead for each field or entry. */
function boundOf(value: unknown): number {
  if (typeof value === "string") return 3 * value.length;
  if (typeof value !== "object" || value === null) return 0;
  if (value instanceof Uint8Array) return value.length;
  let bytes = 0;
  if (Array.isArray(value)) for (const each of value) bytes += 24 + boundOf(each);
  else for (const name in value) bytes += 24 + 3 * name.length + boundOf((value as Record<string, unknown>)[name]);
  return bytes;
}

/** Counts the space that is left in one answer while items are added. */
export class AnswerBudget {
  private isEmpty = true;
  /**
   * For each added item that has not been measured yet, a function that returns its exact size. Measuring means
   * encoding the item, so it is deferred until the cheap upper bounds (`boundBytes`) exceed the remaining space. Most
   * responses never reach that point.
   */
  private readonly unmeasured: (() => number)[] = [];
  private boundBytes = 0;

  constructor(private leftBytes = ANSWER_BYTES_MAX - BESIDE_BYTES) {}

  /**
   * Adds `message`, and returns whether it fits. The first message always counts as fitting, so that paging makes
   * progress.
   */
  takes<Desc extends DescMessage>(schema: Desc, message: MessageShape<Desc>): boolean {
    this.unmeasured.push(() => sizeOf(schema, message) + ITEM_BYTES);
    this.boundBytes += boundOf(message) + ITEM_BYTES;
    if (this.boundBytes > this.leftBytes) {
      for (const measure of this.unmeasured.splice(0)) this.leftBytes -= measure();
      this.boundBytes = 0;
    }
    const fits = this.leftBytes >= 0 || this.isEmpty;
    this.isEmpty = false;
    return fits;
  }
}

/** The first of `items`, as many as fit into one answer. The next page begins after them. */
export function fitting<Desc extends DescMessage>(
  schema: Desc,
  items: readonly MessageInitShape<Desc>[],
  budget = new AnswerBudget(),
): MessageShape<Desc>[] {
  const fit: MessageShape<Desc>[] = [];
  for (const item of items) {
    const message = create(schema, item);
    if (!budget.takes(schema, message)) break;
    fit.push(message);
  }
  return fit;
}
