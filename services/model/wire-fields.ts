const VARINT = 0;
const DELIMITED = 2;
/** By wire type: the size of a fixed-width value. */
const FIXED_BYTES: Partial<Record<number, number>> = { 1: 8, 5: 4 };
/** Stored messages have lower field numbers than this array has items. */
const NONE_FOUND: readonly number[] = Array(36).fill(0);
/** A varint of up to this many bytes fits into a number. */
const EXACT_BYTES = 7;
/** V8 keeps a typed array of up to this size on its heap, where a copy costs less than a view. */
const SMALL_BYTES_MAX = 64;
const NO_BYTES = new Uint8Array();

interface Field {
  readonly number: number;
}

/**
 * Reads single fields of an encoded protobuf message. A field that is not set has its zero value. The protobuf library
 * builds all fields of every nested message, which takes several times as long, and a tree has many for each path.
 * Throws RangeError for a malformed message.
 */
export class WireFields {
  /** By field number: where its last value begins; 0 for none. */
  private readonly starts = NONE_FOUND.slice();
  /** Where `varint` reads next. */
  private at: number;

  constructor(
    private readonly encoded: Buffer,
    private readonly from = 0,
    private readonly end = encoded.length,
  ) {
    const { starts } = this;
    for (this.at = from; this.at < end; ) {
      const tag = this.varint();
      if (tag >>> 3 < starts.length) starts[tag >>> 3] = this.at;
      this.skip(tag);
    }
  }

  has({ number }: Field): boolean {
    return this.starts[number] !== 0;
  }

  /** A bool, enum, uint32 or int64. */
  number(field: Field): number {
    const start = this.starts[field.number]!;
    if (start === 0) return 0;
    this.at = start;
    const value = this.varint();
    return this.at - start > EXACT_BYTES ? Number(this.int64(field)) : value;
  }

  uint64({ number }: Field): bigint {
    const start = this.starts[number]!;
    if (start === 0) return 0n;
    this.at = start;
    const low = BigInt(this.varint(EXACT_BYTES));
    return this.encoded[this.at - 1]! < 0x80 ? low : low | (BigInt(this.varint()) << BigInt(7 * EXACT_BYTES));
  }

  int64(field: Field): bigint {
    return BigInt.asIntN(64, this.uint64(field));
  }

  sint64(field: Field): bigint {
    const value = this.uint64(field);
    return value && (value >> 1n) ^ -(value & 1n);
  }

  text(field: Field, encoding: "utf8" | "hex" = "utf8"): string {
    const end = this.enter(this.starts[field.number]!);
    return end === this.at ? "" : this.encoded.toString(encoding, this.at, end);
  }

  /** A copy, which does not keep the message in memory. */
  bytes(field: Field): Uint8Array {
    const end = this.enter(this.starts[field.number]!);
    const { encoded, at } = this;
    if (end === at) return NO_BYTES;
    if (end - at > SMALL_BYTES_MAX) return new Uint8Array(this.view(field));
    const copy = new Uint8Array(end - at);
    for (let index = 0; index < copy.length; index++) copy[index] = encoded[at + index]!;
    return copy;
  }

  /** As `bytes`, without a copy. */
  view(field: Field): Uint8Array {
    const end = this.enter(this.starts[field.number]!);
    const { buffer, byteOffset } = this.encoded;
    return new Uint8Array(buffer, byteOffset + this.at, end - this.at);
  }

  message(field: Field): WireFields | undefined {
    return this.has(field) ? this.messageAt(this.starts[field.number]!) : undefined;
  }

  /** The items of a repeated message, or the entries of a map. */
  messages(field: Field): WireFields[] {
    return this.startsOf(field).map((start) => this.messageAt(start));
  }

  texts(field: Field): string[] {
    return this.startsOf(field).map((start) => {
      const end = this.enter(start);
      return this.encoded.toString("utf8", this.at, end);
    });
  }

  /** The items of a packed, repeated field. They are exact up to 2 ** 53. */
  numbers(field: Field): number[] {
    const numbers: number[] = [];
    for (const end = this.enter(this.starts[field.number]!); this.at < end; ) numbers.push(this.varint());
    return numbers;
  }

  private startsOf(field: Field): number[] {
    const found: number[] = [];
    const last = this.starts[field.number]!;
    for (this.at = this.from; this.at < last; ) {
      const tag = this.varint();
      if (tag >>> 3 === field.number) found.push(this.at);
      this.skip(tag);
    }
    return found;
  }

  private messageAt(start: number): WireFields {
    const end = this.enter(start);
    return new WireFields(this.encoded, this.at, end);
  }

  /** Moves past the length of the value at `start`, and returns where that value ends. */
  private enter(start: number): number {
    this.at = start;
    const sizeBytes = start && this.varint();
    return this.within(this.at + sizeBytes);
  }

  private skip(tag: number): void {
    const type = tag & 7;
    const value = type === VARINT || type === DELIMITED ? this.varint() : (FIXED_BYTES[type] ?? Number.NaN);
    this.at = this.within(type === VARINT ? this.at : this.at + value);
  }

  private within(position: number): number {
    if (!(position <= this.end)) throw new RangeError("a stored message is malformed");
    return position;
  }

  private varint(bytesMax = 10): number {
    const first = this.encoded[this.at++] ?? 0;
    if (first < 0x80) return first;
    let value = first & 0x7f;
    for (let scale = 0x80, count = 1; count < bytesMax; scale *= 0x80, count++) {
      const byte = this.encoded[this.at++] ?? 0;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) break;
    }
    return value;
  }
}
