/** About how many bytes of memory a value of plain data takes. */
export function weightOf(value: unknown): number {
  if (typeof value === "string") return 24 + value.length;
  if (typeof value !== "object" || value === null) return 8;
  if (ArrayBuffer.isView(value)) return 128 + value.byteLength;
  let bytes = 32;
  if (Array.isArray(value)) for (const each of value) bytes += weightOf(each);
  else for (const key in value) bytes += weightOf(value[key as keyof object]);
  return bytes;
}
